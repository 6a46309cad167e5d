# syntax=docker/dockerfile:1
# Build from the root of the repository: docker build -f deploy/docker/Dockerfile -t kimberlite .
FROM node:26-slim AS build
WORKDIR /app
# Copy only the sources, so that keys, .env files and data elsewhere in the checkout stay out of the image.
COPY .npmrc LICENSE package.json pnpm-*.yaml tsconfig*.json ./
COPY packages packages
COPY sim sim
COPY test test
RUN node packages/cli/bin/bootstrap.js build && rm .npmrc

FROM node:26-slim
ENV NODE_ENV=production
WORKDIR /app
COPY --from=build /app /app
RUN ln -s /app/packages/cli/bin/kimberlite.js /usr/local/bin/kimberlite \
  && install -d -o node -g node /var/lib/kimberlite
USER node
VOLUME /var/lib/kimberlite
EXPOSE 7001 7011 7021
# A primary hands over on SIGTERM. Use a stop timeout of twice stopGraceMs plus 5 s, which is 15 s by default.
STOPSIGNAL SIGTERM
ENTRYPOINT ["node", "/app/packages/cli/bin/kimberlite.js"]
CMD ["start"]
# Probes the port in KIMBERLITE_ADMIN, or 7021, with TLS and then without. It sends no secret, so it accepts any certificate.
HEALTHCHECK --interval=5s --timeout=2s --start-period=30s CMD ["node", "-e", "\
  const port = process.env.KIMBERLITE_ADMIN?.split(':').pop() || 7021; \
  const probe = (client) => client.get({ host: '127.0.0.1', port, path: '/livez', rejectUnauthorized: false }, \
    (response) => process.exit(response.statusCode === 200 ? 0 : 1)); \
  probe(https).on('error', () => probe(http));"]

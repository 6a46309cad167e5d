# syntax=docker/dockerfile:1
# Build from the root of the repository: docker build -f deploy/docker/Dockerfile -t kimberlite .
FROM node:20-slim AS build
WORKDIR /app
COPY . .
RUN node packages/cli/bin/bootstrap.js build

FROM node:20-slim
ENV NODE_ENV=production
WORKDIR /app
COPY --from=build /app /app
RUN mkdir -p /var/lib/kimberlite && chown node:node /var/lib/kimberlite
USER node
VOLUME /var/lib/kimberlite
EXPOSE 7001 7011 7021
# A primary hands over on SIGTERM. Use a stop timeout longer than stopGraceMs.
STOPSIGNAL SIGTERM
# State is held in memory. Set the heap to three times the budget (1 GiB unless changed with SetBudget).
ENTRYPOINT ["node", "--max-old-space-size=3072", "/app/packages/cli/bin/kimberlite.js"]
CMD ["start"]
HEALTHCHECK --interval=5s --timeout=2s --start-period=30s \
  CMD ["node", "-e", "fetch('http://127.0.0.1:7021/livez').then(r=>process.exit(r.ok?0:1),()=>process.exit(1))"]

# Add this to prometheus.yml, and copy ca.pem to kimberlite-ca.pem next to it. Scraping needs no token.
# Use the host and port of each node's `advertisedAdmin`, so that its certificate matches.
scrape_configs:
  - job_name: kimberlite
    scrape_interval: 5s
    scheme: https
    tls_config: { ca_file: kimberlite-ca.pem }
    static_configs:
      # For five nodes, add db-3.internal:7024 and db-4.internal:7025.
      - targets: [db-0.internal:7021, db-1.internal:7022, db-2.internal:7023]

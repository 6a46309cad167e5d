# Add this to prometheus.yml. Each host name must appear in the node's `replicas`, advertised URLs or `allowedHosts`.
scrape_configs:
  - job_name: kimberlite
    scrape_interval: 5s
    static_configs:
      - targets: [db-0.internal:7021, db-1.internal:7021, db-2.internal:7021]

global: {scrape_interval: 1s}
scrape_configs:
  - job_name: broker
    static_configs: [{targets: ["127.0.0.1:7400"]}]

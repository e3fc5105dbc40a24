# yaml-language-server: $schema=../../docs/job-file.schema.json
# The data team collects yesterday's events. Its workflow may be awaited by the growth team's.
job: data/devel/events
kind: workflow
schedule: {cron: "@daily"}
dependents: [growth/devel/*]
variables: {warehouse: /tmp/perigee-warehouse}
defaults: {resources: {cpus: 0.1, memory: 32MiB}}
tasks:
  extract:
    command: |
      for country in de fr us; do
        echo "countries=$country" >> "$PERIGEE_VALUES"
      done
  load:
    each: {from: extract.countries}
    pool: warehouse
    env: {WAREHOUSE: "${warehouse}"}
    command: |
      mkdir -p "$WAREHOUSE/$PARAM_DATE"
      { seq 1000; [ "$PARAM_ITEM" != fr ] || echo n/a; } > rows
      awk '
        $1 !~ /^[0-9]+$/ { print "row " NR ": " $1 " is not a number" > "/dev/stderr"; exit 1 }
        { sum += $1 }
        END { print sum }' rows > "$PARAM_ITEM.sum" &&
      mv "$PARAM_ITEM.sum" "$WAREHOUSE/$PARAM_DATE/"

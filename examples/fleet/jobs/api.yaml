# yaml-language-server: $schema=../../../docs/job-file.schema.json
# A server that listens only on loopback, behind a proxy that checks each request's key.
extends: ../templates/base.yaml
name: api
setup: ['mkdir site && echo "build $GITHASH" > site/index.html']
command: exec python3 -m http.server --bind 127.0.0.1 --directory site $PORT_APP
ports: {http: {}, app: {private: true}}
health: {http: {port: app, path: /}}
env: {API_KEY: demo} # a real key belongs in `secrets`
files: {authproxy.py: {from: ../authproxy.py}}
sidecars:
  - name: auth
    command: exec python3 authproxy.py $PORT_HTTP $PORT_APP
    resources: {cpus: 0.05, memory: 64MiB}
    health: {tcp: {port: http}}

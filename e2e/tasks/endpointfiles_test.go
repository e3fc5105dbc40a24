package tasks

import (
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

const peerService = `
job: JOB
kind: service
command: |
  trap 'while read -r line; do echo "lists $line"; done <FILE' HUP
  test -e FILE || exit 1
  while :; do sleep 1 & wait $!; done
files:
  FILE:
    endpoints: {service: OTHER, port: http, line: "$(HOST):$(PORT)"}
    on_change: SIGHUP
ports: [http]
ready: {after: 500ms}
stop: {drain: 0s}
resources: {cpus: 0.05, memory: 32MiB}
`

const peerReader = `
job: JOB
kind: batch
command: while read -r line; do echo "$line"; done <peers
files: {peers: {endpoints: {service: OTHER, port: http, line: "$(HOST):$(PORT)"}}}
resources: {cpus: 0.05, memory: 32MiB}
`

// Two services name each other. In an image, the file is on a read-only root.
func endpointsInAFile(w *e2e.World) {
	text := strings.ReplaceAll(peerService, "FILE", "conf/peers")
	if _, isInImage := w.Kind.(e2e.InImage); isInImage {
		text = strings.ReplaceAll(peerService, "FILE", "/etc/peers") + "read_only_root: true\n"
	}
	left, right := w.JobName("left"), w.JobName("right")
	w.Must("deploy", w.JobFile("left", strings.Replace(text, "OTHER", right, 1)))
	require.Contains(w, w.CLI("explain", left).Stdout, "there is no service "+right)
	before, _ := w.LiveTasks(left)
	log := w.StartCommand("logs", "--follow", left)

	w.Must("deploy", w.JobFile("right", strings.Replace(text, "OTHER", left, 1)))
	w.AwaitLine(log, "lists "+w.AddressesOf(right, "http")[0])
	w.Must("scale", right, "2", "--wait")
	addresses := w.AddressesOf(right, "http")
	w.AwaitLine(log, "lists "+addresses[1])
	after, _ := w.LiveTasks(left)
	require.Equal(w, before, after)
	require.Empty(w, w.GetJob(left).Attention)

	w.Must("deploy", w.JobFile("reader", strings.Replace(peerReader, "OTHER", right, 1)))
	require.Equal(w, addresses, strings.Fields(w.Must("run", w.JobName("reader"), "--logs")))
}

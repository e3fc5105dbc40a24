package routing

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

const labelled = `
job: JOB
kind: service
instances: 2
ports: [http]
command: exec sleep 999
resources: {cpus: 0.05, memory: 16MiB}
`

func TestLabels_OfAVersionThatIsNotReadyEmptyNoRouter(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("site")
	servers := func(label string) int {
		return strings.Count(w.Must("endpoint", "list", job, "--label", label, "--template", "traefik"), `"url"`)
	}
	w.Must("deploy", w.JobFile("site", labelled+"ready: {after: 100ms}\nlabels: {lb: edge}\n"))
	require.Equal(t, 2, servers("lb=edge"))

	w.Must("deploy", "--detach", w.JobFile("site", labelled+"ready: {after: 5m}\nlabels: {lb: edge2}\n"))
	w.Await(job, "a new task runs", func() bool { return w.GetJob(job).Tasks.Running > 2 })
	require.Equal(t, 2, servers("lb=edge"))
	require.Zero(t, servers("lb=edge2"))
}

package services

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

func TestDeploy_WarnsOfAServerOnLoopback(t *testing.T) {
	w := e2e.Begin(t)
	deploy := func(address string) (stderr string) {
		r := w.CLI("deploy", w.JobFile("web", `job: JOB
kind: service
command: exec `+testenv.Program(t, testenv.Python)+` -m http.server -b `+address+` $PORT
ports: [http]
health: {http: {port: http, path: /}, interval: 200ms}
constraints: [rack = r2]
resources: {cpus: 0.05, memory: 64MiB}
`))
		require.Zero(t, r.Code, r.Stderr)
		return r.Stderr
	}
	const warning = "is running, but port http (tcp) is unreachable: the program listens only on 127.0.0.1:"
	require.Contains(t, deploy("127.0.0.1"), warning)
	require.Contains(t, w.Must("explain", w.JobName("web")), warning)

	require.NotContains(t, deploy("0.0.0.0"), warning)
}

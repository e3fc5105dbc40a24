package tasks

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

// servicePEX returns service with a PEX that is different in the given way.
func servicePEX(change ...string) string {
	return strings.NewReplacer(change...).Replace(e2e.PEXFile{}.Complete(e2e.Service))
}

func TestArtifact_WrongChecksum(t *testing.T) {
	w := e2e.Begin(t)
	sum, wrongSum := e2e.PEXSum(t), strings.Repeat("0", 64)
	message := w.DeployFailing(servicePEX("SHA256", wrongSum))
	require.Contains(t, message, wrongSum)
	require.Contains(t, message, sum)
}

func TestArtifact_Missing(t *testing.T) {
	w := e2e.Begin(t)
	message := w.DeployFailing(servicePEX("/app.pex", "/nothing.pex", "SHA256", strings.Repeat("1", 64))) // not cached
	require.Contains(t, message, "nothing.pex")
	require.Contains(t, message, "404")
}

// The executor gives up on a server that sends nothing for half a minute.
func TestArtifact_StallingServer(t *testing.T) {
	w := e2e.Begin(t)
	message := w.DeployFailing(servicePEX("/app.pex", "/stall.pex", "SHA256", strings.Repeat("2", 64)))
	require.Contains(t, message, "stall.pex")
	require.Contains(t, message, "30s")
}

package executor_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestProtocol_NewerDefinitionIsRefused(t *testing.T) {
	t.Parallel()
	d := definition("true")
	d.Protocol = api.ProtocolCurrent + 1
	require.Contains(t, start(t, d).await("FAILED").Message, "protocol 3; the task needs protocol 4")
}

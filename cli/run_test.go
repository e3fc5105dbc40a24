package cli

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestRun_WithLogsSaysWhyATaskDidNotStart(t *testing.T) {
	t.Parallel()
	var errs bytes.Buffer
	r := &runWatch{output: &output{Err: &errs}, quiet: true}
	r.handleEvent(&api.Event{
		Type: "dev.perigee.task.lost", Data: api.EventData{Task: "t-1", Host: "agent17", Message: "add an ENV"},
	})
	require.Contains(t, errs.String(), "task t-1 was lost on agent17: add an ENV")
}

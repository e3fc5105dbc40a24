package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestStatus_NotesTheWaitForSecrets(t *testing.T) {
	task := &api.Task{State: "starting", Attempt: 2, Message: "waits for its secrets: unknown authority"}
	require.Equal(t, task.Message, liveTaskNote(new(output), task))
}

func TestExplain_NamesFailingCredentials(t *testing.T) {
	problem := api.Attention{Reason: api.AttentionCredentialsFailing, Message: "task 1 has an older executor"}
	job := &api.Job{Attention: []api.Attention{problem}}
	require.Equal(t, []string{"Its task 1 has an older executor."}, jobProblems(job))
}

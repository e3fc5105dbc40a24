package services

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
)

func TestWrites_OfTwoUsersAtOnce(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("web")
	w.Must("deploy", "--detach", w.JobFile("web", e2e.Service))
	seen := w.GetJob(job).Revision
	_, err := w.ScaleJob(w.Ctx, job, 1, client.WriteOptions{IfMatch: &seen})
	require.NoError(t, err)
	_, err = w.ScaleJob(w.Ctx, job, 3, client.WriteOptions{IfMatch: &seen})
	require.ErrorContains(t, err, "has changed in the meantime")
	require.Equal(t, 1, w.GetJob(job).Instances)
}

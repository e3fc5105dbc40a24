package taskexec

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	agentapi "github.com/mesos/mesos-go/api/v1/lib/agent"
	"github.com/mesos/mesos-go/api/v1/lib/recordio"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// An agent whose ACLs allow sessions but not their input would otherwise leave the command waiting forever.
func TestNext_ReportsRejectedInput(t *testing.T) {
	t.Parallel()
	entered, err := (&agentapi.ProcessIO{Type: agentapi.ProcessIO_DATA,
		Data: &agentapi.ProcessIO_Data{Type: agentapi.ProcessIO_Data_STDERR, Data: []byte(api.EnteredTask)}}).Marshal()
	require.NoError(t, err)
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		_ = control.EnableFullDuplex() // respond before the input has ended
		if r.Header.Get("Accept") != typeRecords {
			w.Header().Set("Content-Length", "0")
			w.WriteHeader(http.StatusForbidden)
			_ = control.Flush()
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		_ = recordio.NewWriter(w).WriteFrame(entered)
		_ = control.Flush()
		<-r.Context().Done()
	}))
	defer agent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	task := &record.Task{Id: "t", Host: "host-1", AgentUrl: agent.URL, Sandbox: "/executors/t/runs/c"}
	p, err := Start(ctx, agent.Client(), task, new(api.Spec), Command{ID: "session", Args: []string{"cat"}})
	require.NoError(t, err)
	defer p.Close()
	_, err = p.Next()
	require.ErrorContains(t, err, "agent host-1 does not let this scheduler run commands inside of tasks (403)")
}

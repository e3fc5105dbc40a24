package httpapi

import (
	"log/slog"
	"net/http"
	"testing"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/execstream"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	leases "github.com/perigee-sched/perigee/scheduler/store/lease/memory"
)

const memberURL = "http://127.0.0.1:1"

type noMesos struct{}

func (noMesos) Perform([]core.Call) {}

// startInviter starts a leader without Mesos. It returns its URL, and handlers that can call it as a standby does.
func startInviter(t *testing.T, noExec bool) (string, execHandlers) {
	log := slog.New(slog.DiscardHandler)
	e := engine.New(engine.Options{
		Journal: new(memory.Storage).Open(), Lease: new(leases.Election).Open(memberURL), Caller: noMesos{},
		Logger: log, Elected: core.Elected{Address: memberURL, Incarnation: "i1", Secret: []byte("secret")},
	})
	done := make(chan error)
	go func() { done <- e.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	_, err := e.WaitIndex(t.Context(), 1)
	require.NoError(t, err)
	s, err := New(Options{Scheduler: e, NoExec: noExec, Log: log})
	require.NoError(t, err)
	server := bubble.NewServer(s.Handler())
	t.Cleanup(server.Close)
	return server.URL, newExec(s.peers)
}

func TestExec_LeaderChecksInvitations(t *testing.T) {
	bubble.Run(t, testExec_LeaderChecksInvitations)
}
func testExec_LeaderChecksInvitations(t *testing.T) {
	for _, c := range []struct {
		scheduler string
		noExec    bool
		files     bool
		want      string
	}{
		{memberURL, false, false, "not connected to Mesos"},
		{memberURL, true, false, "access.exec is false"},
		{memberURL, true, true, "not connected to Mesos"},
		{"http://other.example", false, true, "is not a scheduler of this cluster"},
		{"http://other.example", false, false, "is not a scheduler of this cluster"},
	} {
		url, standby := startInviter(t, c.noExec)
		query := invitationQuery(execstream.Invitation{Task: "t", Scheduler: c.scheduler, Files: c.files})
		err := standby.postToPeer(t.Context(), url+invitationsPath+"?"+query.Encode())
		require.ErrorContains(t, err, c.want)
	}
}

func TestExec_ClientsCannotActAsSchedulersOrExecutors(t *testing.T) {
	bubble.Run(t, testExec_ClientsCannotActAsSchedulersOrExecutors)
}
func testExec_ClientsCannotActAsSchedulersOrExecutors(t *testing.T) {
	url, _ := startInviter(t, false)
	resp, err := http.Post(url+invitationsPath, "", nil)
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusNotFound, resp.StatusCode)
	_, resp, err = websocket.Dial(t.Context(), url+execstream.Path, nil)
	require.Error(t, err)
	require.Equal(t, http.StatusForbidden, resp.StatusCode)
}

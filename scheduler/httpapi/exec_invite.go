package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/coder/websocket"

	"github.com/perigee-sched/perigee/internal/execstream"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
	"github.com/perigee-sched/perigee/scheduler/tasks/taskexec"
)

// A task's executor connects to the scheduler that has the client, so that the command survives a change of leader.
// But only the leader can send it the invitation, through Mesos.

// invitationsPath is where a standby asks the leader to invite an executor.
const invitationsPath = schedulerPath + "/exec-invitations"

// inviter asks executors to connect for a command or for files, and accepts their connections.
type inviter struct {
	*peers
	executors *taskexec.Executors
}

func newInviter(p *peers) *inviter { return &inviter{p, p.browser.Executors} }

// newBrowser returns the server's browser. Commands share its Executors, since all executors connect to one route.
func newBrowser(p *peers) *taskexec.Browser {
	s := &inviter{peers: p}
	s.executors = &taskexec.Executors{URL: p.Scheduler.Status().Address, Invite: s.invite}
	return &taskexec.Browser{Executors: s.executors, Context: p.ctx, WaitForEnd: p.waitForEnd}
}

// invite sends an invitation, through the leader if this scheduler is a standby.
func (s *inviter) invite(ctx context.Context, i execstream.Invitation) error {
	if s.Scheduler.View().Leads {
		return s.sendInvitation(i)
	}
	return s.postToLeader(ctx, invitationsPath, invitationQuery(i))
}

func invitationQuery(i execstream.Invitation) url.Values {
	query := url.Values{"task": {i.Task}, "scheduler": {i.Scheduler}, "ticket": {i.Ticket}}
	if i.Files {
		query.Set("files", "true")
	}
	return query
}

// sendInvitation signs an invitation and passes it to Mesos.
func (s *inviter) sendInvitation(i execstream.Invitation) error {
	v := s.Scheduler.View()
	if !v.Leads || !v.Observed.Subscribed {
		return newProblem(http.StatusServiceUnavailable, "the scheduler is not connected to Mesos").
			withKind("unavailable").retryAfter(1)
	}
	t, err := TaskPath{i.Task}.lookup(v)
	if err != nil {
		return err
	}
	s.MessageExecutor(core.MessageExecutor{
		Agent: t.Agent, Executor: t.Executor(), Data: i.Sign(core.ExecKey(v.Cluster(), t.Id)),
	})
	return nil
}

// receiveInvitation sends a standby's invitation.
func (s *inviter) receiveInvitation(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	i := execstream.Invitation{Task: query.Get("task"), Scheduler: query.Get("scheduler"), Ticket: query.Get("ticket"),
		Files: query.Has("files")}
	err := s.checkMember(i.Scheduler)
	if !i.Files {
		err = cmp.Or(s.checkEnabled(), err)
	}
	if err == nil {
		err = s.sendInvitation(i)
	}
	if err != nil {
		problemOf(err).write(w)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// checkMember returns an error unless a scheduler of this cluster has the address. Readers of a backup can pose as a
// standby, and an executor runs the commands of whichever server it is invited to.
func (s *inviter) checkMember(address string) error {
	if slices.ContainsFunc(s.Scheduler.Status().Schedulers, func(m lease.Member) bool { return m.Address == address }) {
		return nil
	}
	return newProblem(http.StatusForbidden, "%s is not a scheduler of this cluster", address).withKind("forbidden")
}

// acceptExecutor accepts the connection of an invited executor.
func (s *inviter) acceptExecutor(w http.ResponseWriter, r *http.Request) {
	if p := checkUpgrade(r); p != nil {
		p.write(w)
		return
	}
	upgrade := func() (*websocket.Conn, error) { return websocket.Accept(w, r, nil) } // responds to errors itself
	if !s.executors.Accept(r.Header.Get(execstream.HeaderProof), upgrade) {
		newProblem(http.StatusForbidden, "no command waits for this executor here: the invitation has expired or was "+
			"used, or several schedulers share one api.public_url").withKind("forbidden").write(w)
	}
}

func (s *inviter) checkEnabled() error {
	if s.NoExec {
		return newProblem(http.StatusForbidden,
			"nobody may run commands inside of tasks in this cluster: access.exec is false").withKind("forbidden")
	}
	return nil
}

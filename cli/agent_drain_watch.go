package cli

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
)

// drainWatch waits until Perigee's tasks have left machines.
type drainWatch struct {
	*output
	watch         *await.Watch
	view          drainView
	hosts         map[string]bool   // machines that may still have tasks
	vacated       map[string]string // machines that the tasks have left, with what other frameworks had there then
	mustStayEmpty bool              // whether the user may switch them off together, after the wait
	notEmpty      []string          // machines whose drain has ended too early
}

// openDrainWatch starts watching machines. It misses no event after it returns.
func openDrainWatch(ctx context.Context, o *output, c *client.Client) (*drainWatch, error) {
	w, err := await.Open(ctx, c, client.EventFilter{Type: "agent.drained,agent.activated,agent.frozen"})
	return &drainWatch{output: o, watch: w, view: drainView{output: o}, hosts: map[string]bool{},
		vacated: map[string]string{}}, err
}

func (l *drainWatch) close() { l.watch.Close() }

// expect adds machines to wait for.
func (l *drainWatch) expect(hosts []string) {
	for _, host := range hosts {
		l.hosts[host] = true
	}
	l.view.total = len(l.hosts)
	l.view.screen = newScreen(l.output)
}

// await waits until all machines are drained. It returns an error if a machine was activated before that,
// because the user must not switch it off.
func (l *drainWatch) await(ctx context.Context, timeout time.Duration) error {
	waitCtx, cancel := await.WithTimeout(ctx, timeout)
	defer cancel()
	err := l.follow(waitCtx)
	if err == nil && l.mustStayEmpty && len(l.vacated) > 1 {
		err = l.confirmEmpty(waitCtx)
	}
	l.view.screen.Close()
	switch {
	case err != nil:
		return watchAbortedError(waitCtx, l.output, err, "the drain",
			"`perigee agent list --watch` waits again, `perigee agent activate` ends it", timeout)
	case len(l.notEmpty) == 1:
		return exit.Failf("%s is not empty: do not switch it off", l.notEmpty[0])
	case len(l.notEmpty) > 1:
		return exit.Failf("%d machines are not empty, do not switch them off: %s",
			len(l.notEmpty), strings.Join(l.notEmpty, " "))
	}
	return nil
}

// follow shows the state of the machines and processes their events, until all are drained or active.
func (l *drainWatch) follow(ctx context.Context) error {
	var lastPoll time.Time
	for len(l.hosts) > 0 {
		// At most once a second, since many machines may be vacated together.
		if l.now().Sub(lastPoll) >= time.Second {
			agents, err := l.poll(ctx)
			if err != nil {
				return err
			}
			for _, g := range agents { // a repeated drain has no event for machines that are drained already
				if g.IsDrained() {
					l.markVacated(ctx, g.Host, *g.Hold.DrainedAt, g.Remains())
				}
			}
			lastPoll = l.now()
			continue
		}
		e, missed, err := l.watch.Next(ctx, time.Second)
		switch {
		case err != nil:
			return err
		case missed:
			err = l.catchUp(ctx)
		case e == nil || !l.hosts[e.Data.Host]:
		case shortType(e) == "agent.drained":
			l.markVacated(ctx, e.Data.Host, e.Time, e.Data.Reason)
		case shortType(e) == "agent.frozen":
			l.markAborted(e.Data.Host, e.Time, "frozen", e.Data.Message)
		default:
			l.markAborted(e.Data.Host, e.Time, "activated", e.Data.Message)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fetch returns all agents. It waits for a scheduler, since the drain will continue under the next leader.
func (l *drainWatch) fetch(ctx context.Context) (agents []api.Agent, err error) {
	announce := sync.OnceFunc(func() {
		l.view.line(l.now(), "no scheduler is reachable; the drain continues when one leads again")
	})
	err = l.watch.Client().Outlast(ctx, func() error {
		agents, err = l.watch.Client().Agents(ctx)
		if ctx.Err() == nil && client.IsTransient(err) {
			announce()
		}
		return err
	})
	return agents, err
}

// poll fetches and shows the current state of the machines that may still have tasks.
func (l *drainWatch) poll(ctx context.Context) ([]api.Agent, error) {
	agents, err := l.fetch(ctx)
	if err != nil {
		return nil, err
	}
	agents = slices.DeleteFunc(agents, func(g api.Agent) bool { return !l.hosts[g.Host] })
	l.view.show(agents)
	return agents, nil
}

// catchUp checks on the machines after events may have been missed.
func (l *drainWatch) catchUp(ctx context.Context) error {
	agents, err := l.poll(ctx)
	if err == nil {
		l.reconcile(ctx, agents)
	}
	return err
}

// confirmEmpty finds the drained machines that have returned to service during the wait for the others, or that other
// frameworks have begun to use.
func (l *drainWatch) confirmEmpty(ctx context.Context) error {
	agents, err := l.fetch(ctx)
	for _, g := range agents {
		remained, wasVacated := l.vacated[g.Host]
		if !wasVacated {
			continue
		}
		if !g.IsDrained() {
			l.notEmpty = append(l.notEmpty, g.Host)
			l.view.line(l.now(), "%s was drained, but may have tasks again", g.Host)
		} else if remained == "" && g.Remains() != "" {
			l.view.line(l.now(), "do not switch %s off: by now, %s", g.Host, g.Remains())
		}
	}
	return err
}

// reconcile removes machines that are drained or active from the list to wait for.
func (l *drainWatch) reconcile(ctx context.Context, agents []api.Agent) {
	byHost := map[string]api.Agent{}
	for _, g := range agents {
		byHost[g.Host] = g
	}
	for _, host := range slices.Sorted(maps.Keys(l.hosts)) {
		g := byHost[host]
		switch h := g.Hold; {
		case h == nil:
			l.markAborted(host, l.now(), "activated", "")
		case h.State == api.AgentFrozen:
			l.markAborted(host, l.now(), "frozen", h.Reason)
		case g.IsDrained():
			l.markVacated(ctx, host, *h.DrainedAt, g.Remains())
		}
	}
}

// markVacated records that Perigee's tasks have left a machine. remains is what other frameworks have there, or "".
func (l *drainWatch) markVacated(ctx context.Context, host string, at time.Time, remains string) {
	delete(l.hosts, host)
	l.vacated[host] = remains
	if remains != "" {
		l.view.shared++
		l.view.line(at, "Perigee's tasks have left %s; %s", host, remains)
		return
	}
	l.view.empty++
	volumes, err := l.watch.Client().Volumes(ctx, client.VolumeFilter{Host: host, Limit: 1})
	switch {
	case err == nil && len(volumes.Items) > 0:
		l.view.line(at, "%s is empty and can be switched off, but keep its disks: "+
			"`perigee volume list --host %[1]s` shows their volumes", host)
	case err == nil:
		l.view.line(at, "%s is empty and can be switched off", host)
	default:
		l.view.line(at, "%s is empty and can be switched off, but may have volumes: %v", host, err)
	}
}

// markAborted records that a machine was activated or frozen, as verb says, before its tasks had left.
func (l *drainWatch) markAborted(host string, at time.Time, verb, reason string) {
	delete(l.hosts, host)
	l.notEmpty = append(l.notEmpty, host)
	l.view.line(at, "%s was %s before its tasks had left%s", host, verb, prefixed(": ", reason))
}

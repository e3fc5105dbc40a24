package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

// describeHold describes the progress of a drain, or when a frozen agent will be activated. It returns "" if neither
// applies.
func describeHold(o *output, g *api.Agent) string {
	h := g.Hold
	var parts []string
	switch {
	case h == nil:
		return ""
	case h.Waits:
		parts = append(parts, cmp.Or(h.Blocked, "waits for its turn"))
	case g.IsDrained() && g.Remains() != "":
		parts = append(parts, "Perigee's tasks left "+o.ago(*h.DrainedAt)+" ago")
	case g.IsDrained():
		parts = append(parts, "empty for "+o.ago(*h.DrainedAt))
	case h.State != api.AgentFrozen:
		parts = append(parts, english.Count(len(h.Leaving), "task")+" left"+prefixed(", ", h.Blocked))
		if h.Deadline != nil && h.Deadline.After(o.now()) {
			parts = append(parts, "to be stopped in "+shortDuration(h.Deadline.Sub(o.now())))
		}
	}
	if h.Until != nil {
		parts = append(parts, "active again at "+o.clock(*h.Until))
	}
	return strings.Join(parts, ", ")
}

// describeRequest describes one of several holds on a machine.
func describeRequest(o *output, h api.AgentHold) string {
	text := string(h.State) + prefixed(" with ", h.Area) + " by " + h.By
	if h.Waits {
		text += ", in its turn"
	}
	if h.Until != nil {
		text += ", until " + o.clock(*h.Until)
	}
	return text + prefixed(": ", h.Reason)
}

// holdNote returns a note about a held machine for use in a list, or "".
func holdNote(o *output, g *api.Agent) string {
	if g.Hold == nil {
		return ""
	}
	// The machine still gets tasks until its turn.
	reason := "to be drained by " + g.Hold.By + prefixed(": ", g.Hold.Reason)
	if g.Barred != "" {
		reason = "no new tasks: " + g.Barred
	}
	return strings.TrimPrefix(describeHold(o, g)+"; "+reason, "; ")
}

// summarizeDrains summarizes the progress of all drains, or returns "".
func summarizeDrains(agents []api.Agent) string {
	var empty, shared, leaving, tasks, queued int
	for _, g := range agents {
		switch h := g.Hold; {
		case h == nil || h.State == api.AgentFrozen:
		case h.Waits:
			queued++
		case g.IsDrained() && g.Remains() != "":
			shared++
		case g.IsDrained():
			empty++
		default:
			leaving++
			tasks += len(h.Leaving)
		}
	}
	var parts []string
	if empty > 0 {
		parts = append(parts, fmt.Sprintf("%d empty", empty))
	}
	if shared > 0 {
		parts = append(parts, describeShared(shared))
	}
	if leaving > 0 {
		parts = append(parts, fmt.Sprintf("%d with %s left", leaving, english.Count(tasks, "task")))
	}
	if queued > 0 {
		parts = append(parts, fmt.Sprintf("%d waiting for their turn", queued))
	}
	return prefixed("Drained agents: ", strings.Join(parts, ", "))
}

// describeShared counts drained machines on which other frameworks have or may have something.
func describeShared(n int) string { return fmt.Sprintf("%d shared with other frameworks", n) }

// watchDrains waits until Perigee's tasks have left the selected machines that are being drained.
func watchDrains(ctx context.Context, o *output, c *client.Client, f *agentFilter, timeout time.Duration) error {
	l, err := openDrainWatch(ctx, o, c)
	if err != nil {
		return err
	}
	defer l.close()
	agents, err := c.Agents(ctx)
	if err != nil {
		return err
	}
	if agents, err = f.apply(agents); err != nil {
		return err
	}
	var hosts, others []string
	for _, g := range agents {
		if g.Hold != nil && g.Hold.State != api.AgentFrozen {
			hosts = append(hosts, g.Host)
		} else {
			others = append(others, g.Host)
		}
	}
	isSelection := len(f.names)+len(f.where) > 0 // the user may switch them off next
	switch {
	case isSelection && len(others) > 0:
		return exit.Failf("not drained: %s", strings.Join(others, " "))
	case len(hosts) == 0:
		o.println("No agents are drained.")
		return nil
	}
	l.expect(hosts)
	inBatches := slices.ContainsFunc(agents, func(g api.Agent) bool { return g.Hold != nil && g.Hold.Waits })
	l.mustStayEmpty = isSelection && !inBatches
	l.reconcile(ctx, agents)
	return l.await(ctx, timeout)
}

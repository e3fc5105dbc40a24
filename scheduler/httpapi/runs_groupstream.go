package httpapi

import (
	"context"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

type followRunGroupInput struct {
	JobPath
	ReadParams
	Group string `query:"group" required:"true" maxLength:"255" doc:"Group to follow"`

	AllowLiveOnly bool `query:"allow_live_only" doc:"Has no effect: no count depends on history"`
}

// minGroupInterval is the shortest interval between two events about a group, and groupPollInterval the longest, if
// there are more runs to send.
const minGroupInterval, groupPollInterval = 200 * time.Millisecond, time.Second

// historyLagWait is how long the last event waits for a history that lacks some of the group's runs so far.
const historyLagWait = 5 * time.Second

// groupStream is the state of a stream that follows a run group.
type groupStream struct {
	*groupRuns
	history History // may be nil
	last    *api.RunCounts
	// When the stream began to wait for history to catch up, or zero.
	waitsSince time.Time
}

func (s runGroupHandlers) follow(
	ctx context.Context, v *engine.View, in *followRunGroupInput,
) (*huma.StreamResponse, error) {
	g := &groupStream{groupRuns: newGroupRuns(in.key(), in.Group), history: s.History}
	if rec := completeRunGroup(v, g.history, g.job, g.name); rec != nil {
		g.since = rec.CreatedAt
		g.readLive(v)
		if len(g.ended()) < int(rec.Total)-rec.Unfinished() {
			_ = g.readHistory(ctx, g.history, detailsTimeout) // events say if runs are missing
		}
	} else if err := g.readAll(ctx, v, g.history); err != nil {
		return nil, err
	}
	t := &watchStream{s: s.handlerDeps, kind: "run-groups", minInterval: minGroupInterval,
		maxInterval: groupPollInterval, poll: func(v *engine.View) watchEvent { return g.poll(ctx, v) }}
	return t.startAt(v), nil
}

func (g *groupStream) poll(ctx context.Context, v *engine.View) watchEvent {
	g.readLive(v)
	group := completeRunGroup(v, g.history, g.job, g.name)
	if group == nil {
		g.resolveVanished(ctx, v)
		group = g.tally().RunGroup
	}
	state, ended := runGroupOf(group, g.running(v)), g.ended()
	isWaiting := false
	if state.EndedAt != nil && len(ended) < state.Runs.Finished() {
		isWaiting = g.awaitHistory(ctx, v)
		ended = g.ended()
	}
	var more bool
	state.Ended, more = g.takeUnreported(ended)
	state.LiveOnly = !more && !isWaiting && len(ended) < state.Runs.Finished()
	if state.EndedAt != nil && !more && !isWaiting {
		return watchEvent{event: "end", state: state, last: true}
	}
	if g.last != nil && state.Runs == *g.last && len(state.Ended) == 0 {
		return watchEvent{}
	}
	state.EndedAt = nil // clients treat an event with EndedAt as the last
	g.last = &state.Runs
	return watchEvent{event: "progress", state: state}
}

// awaitHistory reads the group's runs from history again. It reports whether a later poll should try once more, because
// history works but is behind the view.
func (g *groupStream) awaitHistory(ctx context.Context, v *engine.View) bool {
	if g.history == nil {
		return false
	}
	if g.waitsSince.IsZero() {
		g.waitsSince = time.Now()
	}
	stateCtx, cancel := context.WithTimeout(ctx, detailsTimeout)
	defer cancel()
	isBehind := g.history.State(stateCtx).Through < v.Index
	if err := g.readHistory(ctx, g.history, detailsTimeout); err != nil {
		return false
	}
	return isBehind && len(g.vanished(v)) > 0 && time.Since(g.waitsSince) < historyLagWait
}

// resolveVanished finds out how the runs have ended that left the live state between two polls. If that is recorded
// nowhere, they count as cancelled, so that a group without a record never succeeds by default.
func (g *groupStream) resolveVanished(ctx context.Context, v *engine.View) {
	if len(g.vanished(v)) == 0 || g.awaitHistory(ctx, v) {
		return
	}
	g.waitsSince = time.Time{}
	for _, r := range g.vanished(v) {
		r = r.Copy()
		r.State, r.Reason = record.RunState_RUN_STATE_CANCELLED, "its result is no longer kept"
		r.EndedAt = time.Now().UnixMilli()
		g.add(r)
	}
}

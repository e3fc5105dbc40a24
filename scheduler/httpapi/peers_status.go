package httpapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/freshness"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

// schedulerHandlers handles operations on schedulers.
type schedulerHandlers struct{ *peers }

func (s schedulerHandlers) getScheduler(ctx context.Context, _ *struct{}) (*opResponse[api.Scheduler], error) {
	out := reply(s.localStatus())
	if leader := s.fetchLeaderStatus(ctx, out.Body.Leader); leader != nil {
		out.Body.Lag = lagOf(&out.Body, leader)
	} else if verdict := s.Freshness(); verdict.State == freshness.Behind && verdict.Leader != "" {
		out.Body.Lag = lagOf(&out.Body, &api.Scheduler{Index: verdict.LeaderIndex})
	}
	return out, nil
}

// lagOf returns the number of entries that a standby lags behind its leader.
func lagOf(standby, leader *api.Scheduler) *uint64 {
	lag := max(leader.Index, standby.Index) - standby.Index
	return &lag
}

// listSchedulers lists the last known schedulers, the leader first. It must work without ZooKeeper, since operators
// then choose by it whose state to save.
func (s schedulerHandlers) listSchedulers(
	ctx context.Context, _ *struct{},
) (*opResponse[api.Page[api.Scheduler]], error) {
	all := s.querySchedulers(ctx)
	leads := func(other api.Scheduler) bool { return other.Role == api.RoleLeader }
	if i := slices.IndexFunc(all, leads); i > 0 {
		all = slices.Concat(all[i:i+1], all[:i], all[i+1:])
	}
	for i := range all {
		all[i].Schedulers = nil
		all[i].Lag = nil
		if i > 0 && leads(all[0]) && all[i].Unreachable == "" {
			all[i].Lag = lagOf(&all[i], &all[0])
		}
	}
	return singlePage(all), nil
}

// querySchedulers returns the statuses of this scheduler and its last known peers, except those that were stopped.
func (s schedulerHandlers) querySchedulers(ctx context.Context) (all []api.Scheduler) {
	status := s.Scheduler.Status()
	known := slices.Concat(status.Schedulers, s.monitor.Absent(status.Schedulers))
	if !slices.ContainsFunc(known, func(m lease.Member) bool { return m.Address == status.Address }) {
		known = append(known, lease.Member{Address: status.Address})
	}
	statuses, errs := make([]api.Scheduler, len(known)), make([]error, len(known))
	var wg sync.WaitGroup
	for i, m := range known {
		if m.Address == status.Address {
			statuses[i] = s.localStatus()
			continue
		}
		wg.Go(func() { statuses[i], errs[i] = s.queryPeer(ctx, m) })
	}
	wg.Wait()
	for i, other := range statuses {
		hasLeft := len(status.Schedulers) > 0 && i >= len(status.Schedulers)
		if hasLeft && errors.Is(errs[i], syscall.ECONNREFUSED) {
			continue
		}
		if hasLeft {
			other.NotWritable = cmp.Or(other.NotWritable, "it has no session with ZooKeeper")
		}
		all = append(all, other)
	}
	return all
}

// queryPeer returns the status of a peer. With an error, it returns the status in the peer's last lease entry.
func (s schedulerHandlers) queryPeer(ctx context.Context, m lease.Member) (api.Scheduler, error) {
	status, err := s.monitor.Status(ctx, m.Address)
	if err != nil {
		last := schedulerFromLease(m)
		last.Unreachable = err.Error()
		return last, err
	}
	return *status, nil
}

// schedulerFromLease returns a scheduler as described by its own lease entry.
func schedulerFromLease(m lease.Member) api.Scheduler {
	out := api.Scheduler{
		Address:  m.Address,
		Version:  m.Version,
		Role:     api.RoleStandby,
		Index:    m.Index,
		Epoch:    m.Epoch,
		Features: m.Features,
	}
	if m.Skew != nil {
		ahead := api.Duration(-*m.Skew)
		out.ClockAhead = &ahead
	}
	return out
}

// localStatus returns the status of this scheduler.
func (s schedulerHandlers) localStatus() api.Scheduler {
	v, status := s.Scheduler.View(), s.Scheduler.Status()
	out := api.Scheduler{
		Address: status.Address, Version: s.Version, Cluster: s.Cluster, Role: api.RoleStandby,
		Leader: status.Leader, Index: v.Index, Epoch: v.Epoch, NotWritable: status.Stalled,
		SlowMaster: v.Observed.Flow.SlowReason(), FirstVersion: v.Cluster().GetFirstVersion(),
		OlderJournal: status.OlderJournal, Seen: s.Scheduler.Seen(),
	}
	if status.Leads {
		out.Role = api.RoleLeader
	}
	for _, m := range status.Schedulers {
		if m.Candidate {
			out.Schedulers = append(out.Schedulers, m.Address)
		}
		if m.Address == status.Address {
			lease := schedulerFromLease(m)
			out.Features, out.ClockAhead = lease.Features, lease.ClockAhead
		}
	}
	if status.Leads {
		out.UsableFeatures = out.Features
	}
	if s.Firehose != "" {
		out.Firehose = firehoseOf(s.Firehose, v.Firehose())
	}
	if out.NotWritable == "" && out.Leader == "" {
		out.NotWritable = noLeaderReason(status)
	}
	return out
}

func firehoseOf(to string, c *record.WebhookCursor) *api.Firehose {
	out := &api.Firehose{
		To:           to,
		Sent:         c.GetDelivered(),
		Refused:      c.GetFailed(),
		Expired:      c.GetDropped(),
		FailingSince: record.OptionalTime(c.GetFailingSince()),
		Error:        c.GetLastError(),
	}
	if c != nil {
		out.Through = engine.IDAt(c.Through).String()
	}
	return out
}

// noLeaderReason explains why there is no known leader.
func noLeaderReason(status engine.Status) string {
	if status.OlderJournal != nil {
		return "nobody leads, since " + status.OlderJournal.Explain()
	}
	if status.Problem != "" {
		return "the leader is unknown: " + status.Problem
	}
	return "nobody leads"
}

// stepDown hands over leadership once the request is durable. A repeated request deposes the next leader
// too, unless both have the same Idempotency-Key.
func (s schedulerHandlers) stepDown(ctx context.Context, _ *struct{}) (*opResponse[api.Scheduler], error) {
	s.Log.Info("step-down requested", "actor", writeRequestOf(ctx).actor)
	if !s.Scheduler.Standby() {
		return nil, engine.ErrNoStandby
	}
	result, _, err := s.execute(ctx, core.StepDown{})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if !result.Repeated {
		if err := s.Scheduler.StepDown(ctx); err != nil {
			return nil, err
		}
	}
	return reply(s.localStatus()), nil
}

// fetchLeaderStatus returns the status of the presumed leader, or nil unless it is a peer and responds as the leader.
func (s *peers) fetchLeaderStatus(ctx context.Context, address string) *api.Scheduler {
	if address == "" || address == s.Scheduler.Status().Address {
		return nil
	}
	leader, err := s.monitor.Status(ctx, address)
	if err != nil || leader.Role != api.RoleLeader {
		return nil
	}
	return leader
}

package httpapi

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

// schedulerHandlers handles operations on schedulers.
type schedulerHandlers struct{ *peers }

func (s schedulerHandlers) getScheduler(ctx context.Context, _ *struct{}) (*opResponse[api.Scheduler], error) {
	out := reply(s.localStatus())
	if leader := s.fetchLeaderStatus(ctx); leader != nil {
		out.Body.Lag = lagOf(&out.Body, leader)
	}
	return out, nil
}

// lagOf returns the number of entries that a standby lags behind its leader.
func lagOf(standby, leader *api.Scheduler) *uint64 {
	lag := max(leader.Index, standby.Index) - standby.Index
	return &lag
}

// listSchedulers queries all live schedulers. For one that does not respond, it returns the status in its lease entry.
func (s schedulerHandlers) listSchedulers(
	ctx context.Context, _ *struct{},
) (*opResponse[api.Page[api.Scheduler]], error) {
	status := s.Scheduler.Status()
	all := make([]api.Scheduler, len(status.Schedulers))
	var wg sync.WaitGroup
	for i, m := range status.Schedulers {
		if m.Address == status.Address {
			all[i] = s.localStatus()
			continue
		}
		wg.Go(func() {
			if remote, err := s.fetchPeerStatus(ctx, m.Address); err == nil {
				all[i] = *remote
			} else {
				all[i] = schedulerFromLease(m)
				all[i].Unreachable = err.Error()
			}
			all[i].Lag = nil // recomputed below
		})
	}
	wg.Wait()
	if len(all) == 0 { // the other schedulers are unknown
		all = append(all, s.localStatus())
	}
	for i := range all {
		all[i].Schedulers = nil
		if leader := &all[0]; i > 0 && leader.Role == api.RoleLeader && leader.Unreachable == "" &&
			all[i].Unreachable == "" {
			all[i].Lag = lagOf(&all[i], leader)
		}
	}
	return singlePage(all), nil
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
		SlowMaster: v.Observed.Flow.SlowReason(),
	}
	if status.Leads {
		out.Role, out.UsableFeatures = api.RoleLeader, v.Observed.Features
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

// peerStatusTimeout bounds a request for another scheduler's status.
const peerStatusTimeout = time.Second

// fetchLeaderStatus returns the status of the leader, or nil if no other scheduler responds as the leader.
func (s *peers) fetchLeaderStatus(ctx context.Context) *api.Scheduler {
	status := s.Scheduler.Status()
	if status.Leads || status.Leader == "" || status.Leader == status.Address {
		return nil
	}
	leader, err := s.fetchPeerStatus(ctx, status.Leader)
	if err != nil || leader.Role != api.RoleLeader {
		return nil
	}
	return leader
}

// fetchPeerStatus returns the status of another scheduler.
func (s *peers) fetchPeerStatus(ctx context.Context, address string) (*api.Scheduler, error) {
	ctx, cancel := context.WithTimeout(ctx, peerStatusTimeout)
	defer cancel()
	out := new(api.Scheduler)
	err := s.getFromPeer(ctx, address+schedulerPath, 1<<20, out)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, fmt.Errorf("it did not respond within %s", peerStatusTimeout)
	}
	return out, err
}

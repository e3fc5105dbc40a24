// Package steps computes the deploy steps of a service: how many instances each one moves, how many at a time, and
// its conditions. All of this follows from the spec, the rollout record and the instances' tasks. Core
// acts on it, the API shows it, and plans predict it, so that all three agree.
//
// Like core, it is deterministic and has no side effects.
package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Policy determines how one deploy moves its instances.
type Policy struct {
	*api.Update // with defaults

	spec       *api.Spec
	batches    *api.Update // has the sizes of the steps
	first      bool        // nothing ran before: all instances start together
	targets    []int       // of its steps, cached for a number of instances
	targetsFor int         // that number
}

// PolicyOf returns the policy of a deploy. The spec must have its defaults. The policy follows it, except
// in bounces, in changes in place, where nothing runs yet, after a version that allows no overlap, and in the rollback
// of a group.
func PolicyOf(spec *api.Spec, d *record.Deploy, rec *record.Rollout) *Policy {
	u := updateOf(spec, d, rec)
	if rec.StopsFirst {
		inheritStopFirst(u)
	}
	isGroupRollback := d.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK && d.Group != ""
	if isGroupRollback { // no build system has started it, so none sends pulses
		u.Pulse = 0
	}
	batches := u
	if isBounce(d) && !rec.OneByOne { // the steps of a canary deploy are plain batches then
		batches = spec.Update
	}
	return &Policy{Update: u, spec: spec, batches: batches, first: d.From == 0}
}

func isBounce(d *record.Deploy) bool { return d.Kind == record.DeployKind_DEPLOY_KIND_BOUNCE }

func updateOf(spec *api.Spec, d *record.Deploy, rec *record.Rollout) *api.Update {
	u := *spec.Update
	u.OnFailure = cmp.Or(u.OnFailure, api.FailureRollsBack) // core makes the exception for persistent volumes
	switch {
	case d.Kind == record.DeployKind_DEPLOY_KIND_IN_PLACE && !rec.IsBefore(): // it only waits for missing instances
		u.Batch, u.Pulse = api.Portions{"100%"}, 0
		u.Strategy, u.Steps = api.StrategyRolling, nil
	case isBounce(d):
		if rec.OneByOne {
			u.Batch, u.Surge = api.Portions{"1"}, ""
		}
		u.Strategy, u.Steps = api.StrategyRolling, nil
		u.OnFailure = api.FailureStops // there is nothing to roll back to
	case rec.FromPause: // no old instances to compare a canary with
		u.Batch = api.Portions{"100%"}
		u.Strategy, u.Steps = api.StrategyRolling, nil
	}
	return &u
}

// Step is one step of a deploy.
type Step struct {
	api.Step       // as in the spec; zero for a batch
	Index    int   // from 0
	Targets  []int // for all steps: how many instances have moved once each is complete
	// IsCanary means that it is one of update.steps, which tries the version on exactly its instances.
	IsCanary bool
	number   uint32
}

// Target returns how many instances have moved once the step is complete.
func (s Step) Target() int { return s.Targets[s.Index] }

// Before returns how many instances had moved before the step.
func (s Step) Before() int {
	if s.Index == 0 {
		return 0
	}
	return s.Targets[s.Index-1]
}

// Last reports whether this is the last step.
func (s Step) Last() bool { return s.Index == len(s.Targets)-1 }

// Label returns the name of the step for users.
func (s Step) Label() string {
	if s.Name != "" {
		return s.Name
	}
	return fmt.Sprintf("batch %d", s.number)
}

// Title returns the label as the subject of a message, where a bare name such as "half" would not read as a step.
func (s Step) Title() string {
	if s.Name == "" || strings.HasPrefix(s.Name, "step ") {
		return s.Label()
	}
	return fmt.Sprintf("step %q", s.Name)
}

// Step returns the step with an index, for a service with n instances. It returns the
// last one if there are fewer steps by now.
func (p *Policy) Step(index uint32, n int) Step {
	if p.targets == nil || p.targetsFor != n {
		p.targets, p.targetsFor = []int{n}, n
		if !p.first {
			p.targets = p.batches.Targets(n)
		}
	}
	s := Step{Index: min(int(index), len(p.targets)-1), Targets: p.targets, number: index + 1}
	if !p.first { // otherwise there are no old instances to compare a canary with
		s.Step = p.Update.Step(int(index))
		s.IsCanary = p.Strategy == api.StrategyCanary && int(index) < len(p.Steps)
	}
	return s
}

// All returns all steps for a service with n instances.
func (p *Policy) All(n int) []Step {
	all := []Step{p.Step(0, n)}
	for i := uint32(1); int(i) < len(all[0].Targets); i++ {
		all = append(all, p.Step(i, n))
	}
	return all
}

// MoveLimits returns the limits of a step that moves size of n instances: how many extra tasks there may be, and how
// many instances may be unavailable. The ones that are given up, for lack of capacity or of retries, count only
// against an explicit availability.
func (p *Policy) MoveLimits(n, size, givenUp int) (surge, unavailable int) {
	unavailable = p.UnavailableOf(n, size)
	if givenUp > 0 { // but they are no reason to stop the last instance that serves
		unavailable = max(unavailable, min(p.UnavailableOf(n-givenUp, size)+givenUp, n-1))
	}
	if p.spec.Availability != nil {
		unavailable = min(unavailable, n-p.spec.Keeps(n))
	}
	return p.SurgeOf(n, size), unavailable
}

// IsBlueGreen reports whether the deploy starts a whole set beside the old one.
func (p *Policy) IsBlueGreen(rec *record.Rollout) bool {
	return p.Strategy == api.StrategyBlueGreen && rec.Back != 0 && !rec.SkipsStandby
}

// RollbackBatch returns how many of n instances roll back at a time: the size of the largest batch. If they stop
// first, it is at most the largest step, because a batch of 100% after a canary stands only for the rest.
func (p *Policy) RollbackBatch(rec *record.Rollout, n int) int {
	if p.Strategy == api.StrategyBlueGreen && rec.Back != 0 {
		return n
	}
	if rec.FromPause { // its instances have started together, but they serve now
		p = &Policy{Update: p.spec.Update, spec: p.spec, batches: p.spec.Update}
	}
	size := 1
	for _, b := range p.Batch {
		size = max(size, b.Of(n))
	}
	if !p.StopFirst {
		return size
	}
	largest, moved := 1, 0
	for _, target := range p.Step(0, n).Targets {
		largest, moved = max(largest, target-moved), target
	}
	return min(size, largest)
}

// IsOutOfRetries reports whether an instance failed so often that the deploy no longer waits for
// it, or was skipped because of its agent.
func (p *Policy) IsOutOfRetries(rec *record.Rollout, instance uint32) bool {
	return int(rec.Failures[instance]) > *p.Retries || rec.Skipped[instance]
}

// IsExcused reports whether the current step of a deploy does not wait for an instance to be ready.
func (p *Policy) IsExcused(rec *record.Rollout, instance uint32) bool {
	_, isListed := slices.BinarySearch(rec.Excused, instance)
	return isListed || p.IsOutOfRetries(rec, instance)
}

// Until returns when a bake ends or an old set stops, 0 if neither is in progress.
func (p *Policy) Until(rec *record.Rollout, step Step) int64 {
	switch {
	case rec.Phase == record.RolloutPhase_ROLLOUT_PHASE_KEEPING:
		return rec.KeepUntil
	case rec.Phase == record.RolloutPhase_ROLLOUT_PHASE_BAKING && rec.StableAt != 0 && step.Bake > 0:
		return rec.StableAt + step.Bake.Millis()
	}
	return 0
}

// PulseUntil returns the time until which the last pulse lets the deploy continue, 0 if it needs no
// pulse.
func (p *Policy) PulseUntil(rec *record.Rollout, since int64) int64 {
	switch rec.Phase {
	case record.RolloutPhase_ROLLOUT_PHASE_RETURNING, record.RolloutPhase_ROLLOUT_PHASE_KEEPING:
		return 0
	case record.RolloutPhase_ROLLOUT_PHASE_MOVING, record.RolloutPhase_ROLLOUT_PHASE_BAKING,
		record.RolloutPhase_ROLLOUT_PHASE_GATE, record.RolloutPhase_ROLLOUT_PHASE_PROMOTION,
		record.RolloutPhase_ROLLOUT_PHASE_FINISHING, record.RolloutPhase_ROLLOUT_PHASE_BEFORE:
	}
	if p.Pulse == 0 || rec.PulseMissed {
		return 0
	}
	return max(since, rec.PulseAt) + p.Pulse.Millis()
}

// AllowsInPlace reports whether a deploy's tasks have proven themselves, so that the next deploy may keep them.
func AllowsInPlace(d *record.Deploy) bool {
	return d.State == record.DeployState_DEPLOY_STATE_SUCCEEDED || d.Kind == record.DeployKind_DEPLOY_KIND_IN_PLACE
}

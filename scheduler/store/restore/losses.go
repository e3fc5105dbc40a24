package restore

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// A restore undoes every write since the backup. This file warns where that does harm which nobody would notice.

// maxNamed limits the runs or jobs that a warning names. Credentials and volumes each need action, so all are named.
const maxNamed = 20

func (r *restorer) warnOfLosses(inc core.Restoration, now time.Time) {
	later := r.laterState()
	if inc.LeavesVolumes {
		r.warnOfLeftVolumes()
	} else {
		r.warnOfVolumes(later)
		r.warnOfDowngrades(later)
	}
	r.warnOfRuns(later)
	r.warnOfStoppedRuns()
	r.warnOfForgottenTeardowns(later)
	r.warnOfCredentials(later, now)
	r.warnOfLoadBalancers()
}

// laterState returns the replaced state if it has every write since the backup, and otherwise nil.
func (r *restorer) laterState() *contents.State {
	if r.existing == nil {
		return nil
	}
	isSameIncarnation := r.existing.Cluster().GetIncarnation() == r.State.Cluster().GetIncarnation()
	if !isSameIncarnation || r.existing.Index < r.State.Index {
		return nil
	}
	return r.existing
}

func (r *restorer) warnOfLeftVolumes() {
	for range r.State.Records(record.PrefixVolume) {
		r.warn("the persistent volumes stay with cluster %s, and are lost to this one: do not erase their data on the "+
			"agents. If that cluster is gone for good and this one is to take them over, restore with --offline "+
			"instead of --new-framework, and then run `perigee scheduler --new-framework`", r.Header.Cluster)
		return
	}
}

// warnOfVolumes names the instances for which nothing rules out an interrupted `volume exec`. If Mesos lists a task on
// an instance's volumes, core decides by that.
func (r *restorer) warnOfVolumes(later *contents.State) {
	hasListedTask := map[string]bool{} // by volume
	if r.view != nil {
		for _, t := range r.view.List.Tasks {
			hasListedTask[t.Volume] = true
		}
	}
	var instances []string
	isListed := map[string]bool{} // by instance, since a task is listed with only one of its volumes
	for key, v := range recordsOf[*record.Volume](r.State, record.PrefixVolume) {
		if !v.IsAttached() || v.Orphaned != "" {
			continue
		}
		instance := fmt.Sprintf("%s/%d on %s", v.Job, v.Instance, v.Host)
		isListed[instance] = isListed[instance] || hasListedTask[v.Id]
		if later == nil || !rulesOutCommand(later, key, v) {
			instances = append(instances, instance)
		}
	}
	instances = slices.DeleteFunc(instances, func(instance string) bool { return isListed[instance] })
	if len(instances) == 0 {
		return
	}
	slices.Sort(instances)
	r.warn("if a `perigee volume exec` was interrupted since the backup, these may start on half-written data, "+
		"because the last task on their volumes is unknown: %s. In that case, repair the data on the agent "+
		"before you start the schedulers", strings.Join(slices.Compact(instances), ", "))
}

// rulesOutCommand reports whether the last task on a volume of the backup is still the same, or one of its own job.
func rulesOutCommand(later *contents.State, key string, v *record.Volume) bool {
	last := recordOf[*record.Volume](later, key).GetTask()
	return last == v.Task || recordOf[*record.Task](later, record.TaskKey(last)).GetJob() == v.Job
}

func (r *restorer) warnOfRuns(later *contents.State) {
	isInMesos := map[string]bool{} // by task
	if r.view != nil {
		for _, t := range r.view.Tasks {
			isInMesos[t.ID] = true
		}
	}
	var runs []string
	for key, run := range recordsOf[*record.Run](r.State, record.PrefixRun) {
		if run.State.Terminal() || isInMesos[run.Task] {
			continue
		}
		if later == nil || hasEnded(recordOf[*record.Run](later, key)) {
			runs = append(runs, run.Job+"/"+run.Id)
		}
	}
	if len(runs) == 0 {
		return
	}
	problem := "these runs have ended since the backup, and may run again"
	if later == nil {
		problem = "these runs may run again if they have ended since the backup"
	}
	r.warn("%s: %s. Check that they can be repeated before you start the schedulers",
		problem, english.List(runs, maxNamed))
}

// hasEnded accepts nil for a run that has left the state.
func hasEnded(run *record.Run) bool { return run == nil || run.State.Terminal() }

// warnOfCredentials names the revocations that are undone. Keeping them could lock out an admin, whose newer token is
// lost too.
func (r *restorer) warnOfCredentials(later *contents.State, now time.Time) {
	revived := validCredentials(r.State, now)
	if len(revived) == 0 {
		return
	}
	if later == nil {
		r.warn("any tokens, grants and signing keys that were revoked since the backup become valid again: " +
			"afterwards, look for them in `perigee audit list`, and revoke them")
		return
	}
	stillValid := validCredentials(later, now)
	revived = slices.DeleteFunc(revived, func(name string) bool {
		_, found := slices.BinarySearch(stillValid, name)
		return found
	})
	if len(revived) > 0 {
		r.warn("these were revoked since the backup, and become valid again: %s. Afterwards, use `perigee token "+
			"revoke`, `perigee identity grant remove` or `perigee identity key remove`", strings.Join(revived, ", "))
	}
}

// validCredentials describes the tokens, grants and signing keys of a state, sorted.
func validCredentials(s *contents.State, now time.Time) (names []string) {
	for _, t := range recordsOf[*record.Token](s, record.PrefixToken) {
		hasExpired := t.ExpiresAt != 0 && t.ExpiresAt <= now.UnixMilli()
		if t.RevokedAt == 0 && !hasExpired {
			names = append(names, "token "+t.Id)
		}
	}
	for _, team := range recordsOf[*record.JobGrants](s, record.PrefixJobGrants) {
		for _, g := range team.Grants {
			scope := g.Team
			if len(g.Stages) > 0 {
				scope += " (" + strings.Join(g.Stages, ", ") + ")"
			}
			names = append(names, fmt.Sprintf("grant of %s in %s to %s", g.Role, scope, g.Job))
		}
	}
	for _, k := range recordOf[*record.SigningKeys](s, record.KeySigningKeys).GetKeys() {
		names = append(names, "signing key "+k.Id)
	}
	slices.Sort(names)
	return names
}

func (r *restorer) warnOfLoadBalancers() {
	var jobs []string
	for _, u := range recordsOf[*record.Upstreams](r.State, record.PrefixUpstreams) {
		jobs = append(jobs, u.Job)
	}
	if len(jobs) > 0 {
		r.warn("the load balancer will keep only Perigee's instances in the services of %s: "+
			"if another scheduler has instances there, register them again afterwards", english.List(jobs, maxNamed))
	}
}

// recordsOf yields the readable records whose keys have a prefix.
func recordsOf[M record.Message](s *contents.State, prefix string) iter.Seq2[string, M] {
	return func(yield func(string, M) bool) {
		for key, value := range s.Records(prefix) {
			decoded, _ := migrate.Decode(key, value) // damage in the replaced state must not prevent a restore
			if m, ok := decoded.(M); ok && !yield(key, m) {
				return
			}
		}
	}
}

// recordOf returns nil if a record is missing or unreadable.
func recordOf[M record.Message](s *contents.State, key string) (m M) {
	if value := s.Get(key); value != nil {
		decoded, _ := migrate.Decode(key, value)
		m, _ = decoded.(M)
	}
	return m
}

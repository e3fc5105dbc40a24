package restore

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// A restore undoes every write since the backup. This file warns where that does harm which nobody would notice.

// maxNamed limits the runs or jobs that a warning names. Credentials and volumes each need action, so all are named.
const maxNamed = 20

func (r *restorer) warnOfLosses(k *keeper) {
	if k.LeavesVolumes {
		r.warnOfLeftVolumes()
	} else {
		r.warnOfVolumes(k.later)
		r.warnOfDowngrades(k.later)
	}
	r.warnOfRuns(k.later)
	r.warnOfStoppedRuns()
	r.warnOfForgottenTeardowns(k.later)
	if k.later == nil {
		r.warnOfCredentials()
	}
	r.warnOfLoadBalancers()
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

func (r *restorer) warnOfCredentials() {
	for _, prefix := range []string{record.PrefixToken, record.PrefixJobGrants, record.KeySigningKeys} {
		for range r.State.Records(prefix) {
			r.warn("any tokens, grants and signing keys that were revoked since the backup become valid again: " +
				"afterwards, look for them in `perigee audit list`, and revoke them")
			return
		}
	}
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

package restore

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// This file warns of the harm that keepRules cannot prevent, mostly because the replaced journal is lost.

// maxNamed limits the names in a warning or a note. Volumes each need action, so their warning has all.
const maxNamed = 20

func (r *restorer) warnOfLosses(k *keeper) {
	isLost := !k.KeptNewest
	if k.LeavesVolumes {
		r.warnOfLeftVolumes()
	} else if isLost {
		r.warnOfVolumes()
	}
	if isLost {
		r.warnOfRuns(k.state)
		r.warnOfCredentials()
	}
	r.warnOfRepeatedTasks(k)
	r.warnOfStoppedRuns(k.state)
	r.warnOfForgottenTeardowns(k)
}

// deadline ends the advice of a warning.
func (r *restorer) deadline() string {
	if r.isLive {
		return " now"
	}
	return " before you start the schedulers"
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
func (r *restorer) warnOfVolumes() {
	hasListedTask := map[string]bool{} // by volume
	if r.view != nil {
		for _, t := range r.view.List.Tasks {
			hasListedTask[t.Volume] = true
		}
	}
	var instances []string
	isListed := map[string]bool{} // by instance, since a task is listed with only one of its volumes
	for _, v := range recordsOf[*record.Volume](r.State, record.PrefixVolume) {
		if !v.IsAttached() || v.Orphaned != "" {
			continue
		}
		instance := fmt.Sprintf("%s/%d on %s", v.Job, v.Instance, v.Host)
		isListed[instance] = isListed[instance] || hasListedTask[v.Id]
		instances = append(instances, instance)
	}
	instances = slices.DeleteFunc(instances, func(instance string) bool { return isListed[instance] })
	if len(instances) == 0 {
		return
	}
	slices.Sort(instances)
	r.warn("if a `perigee volume exec` was interrupted since the backup, these may start on half-written data, "+
		"because the last task on their volumes is unknown: %s. In that case, repair the data on the agent%s",
		strings.Join(slices.Compact(instances), ", "), r.deadline())
}

func (r *restorer) warnOfRuns(state *contents.State) {
	isInMesos := map[string]bool{} // by task
	if r.view != nil {
		for _, t := range r.view.Tasks {
			isInMesos[t.ID] = true
		}
	}
	runs := matchingRuns(state, func(run *record.Run, _ *record.Deploy) bool {
		return !hasEnded(run) && !isInMesos[run.Task]
	})
	if len(runs) > 0 {
		r.warn("these runs may run again if they have ended since the backup: %s. "+
			"Check that they can be repeated%s", listRuns(runs), r.deadline())
	}
}

func (r *restorer) warnOfRepeatedTasks(k *keeper) {
	if len(k.setBack) > 0 {
		r.warn("these runs have moved to a deploy that the backup lacks, so their finished tasks run again: %s. "+
			"Check that they can be repeated%s", listRuns(k.setBack), r.deadline())
	}
}

func (r *restorer) warnOfCredentials() {
	for _, prefix := range []string{record.PrefixToken, record.PrefixJobGrants, record.KeySigningKeys} {
		for range r.State.Records(prefix) {
			r.warn("any tokens, grants and signing keys that were revoked since the backup become valid again: " +
				"afterwards, look for them in `perigee audit list`, and revoke them")
			return
		}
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

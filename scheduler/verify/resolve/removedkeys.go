package resolve

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// removedKeyWarnings warns if a deploy was verified with a key that has been removed since. That rejects no rollback,
// since most keys are only rotated.
func (r *Resolver) removedKeyWarnings(v *engine.View, spec *api.Spec, d *record.Deploy) []string {
	if r.Signatures == nil {
		return nil
	}
	var removed []string
	for _, u := range admit.Units(spec) {
		stored := d
		if u.Task != "" {
			stored = v.Deploy(u.Spec.Job, d.TaskDeploys[u.Task])
		}
		var signatures []api.Signature
		if json.Unmarshal(stored.GetSignatures(), &signatures) != nil {
			continue // it has none
		}
		keys, err := r.Signatures.RemovedKeys(u.Names(), signatures)
		if err != nil {
			return []string{fmt.Sprintf("the keys that verified deploy %d may have been removed: %v", d.Number, err)}
		}
		removed = append(removed, keys...)
	}
	if len(removed) == 0 {
		return nil
	}
	slices.Sort(removed)
	return []string{fmt.Sprintf("deploy %d was verified with a key that is no longer in signatures.keys (%s): "+
		"if that key has leaked, deploy a newly signed build", d.Number, strings.Join(slices.Compact(removed), ", "))}
}

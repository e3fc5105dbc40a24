package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// renderUserGrants returns the section of the report with the grants that jobs need for their users, or "".
func renderUserGrants(jobs []*Job) string {
	var grants []string
	for _, j := range jobs {
		for _, s := range j.specs() {
			if s.User != "" && s.Image == "" && s.Kind != api.KindWorkflow {
				grants = append(grants, api.UserGrant(s))
			}
		}
	}
	if len(grants) == 0 {
		return ""
	}
	slices.Sort(grants)
	return fmt.Sprintf("\n## Unix users\n\nSome jobs keep their user in the field `user`. If the cluster has tokens, an "+
		"operator must grant those in the schedulers' configuration. A job without that field needs no grant, and runs "+
		"as its team and stage's own user.\n\n```yaml\njobs:\n  granted_users: %q\n```\n",
		strings.Join(slices.Compact(grants), ", "))
}

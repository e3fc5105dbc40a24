package plan

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var routerLabel = lazyregexp.New(`(?i)^traefik\.(?:http|tcp)\.routers\.[^.]+\.(rule|service)$`)

// checkRoutes warns of Traefik routers that take another team's requests, or send theirs to another job.
func (p *planner) checkRoutes() {
	for _, label := range slices.Sorted(maps.Keys(p.spec.Labels)) {
		match, value := routerLabel().FindStringSubmatch(label), p.spec.Labels[label]
		switch {
		case match == nil:
		case strings.EqualFold(match[1], "service"):
			if p.isForeignService(value) {
				p.warnf("labels: %s names %s, which is no service of this job: its requests bypass the middlewares "+
					"of that service's own routers", label, value)
			}
		case p.isRuleOfOtherTeam(value):
			p.warnf("labels: another team's job has the same rule as %s, so Traefik may send its requests to either",
				label)
		}
	}
}

func (p *planner) isForeignService(reference string) bool {
	name, provider, _ := strings.Cut(reference, "@")
	for label := range p.spec.Labels {
		if strings.Contains(label, ".services."+name+".") {
			return false
		}
	}
	isOfTask := provider == "mesos" || provider == "docker"
	return isOfTask && !slices.Contains(p.spec.Ports, name)
}

// isRuleOfOtherTeam searches the JSON of specs, since parsing all of them would take too long.
func (p *planner) isRuleOfOtherTeam(rule string) (found bool) {
	text := bytes.NewBufferString(`.rule":`)
	encoder := json.NewEncoder(text)
	encoder.SetEscapeHTML(false) // as in stored specs
	_ = encoder.Encode(rule)     // it is a string
	entry, team := bytes.TrimSpace(text.Bytes()), api.JobKey(p.Job).Team()
	p.state.Jobs("", func(j *record.Job) bool {
		found = api.JobKey(j.Key).Team() != team && bytes.Contains(p.state.Deploy(j.Key, j.Deploy).GetSpec(), entry)
		return !found
	})
	return found
}

package plan

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// runtime returns what new tasks would need from their agents. Without a new deploy, they keep the current one's.
func (p *planner) runtime() placement.Runtime {
	image := p.images[p.Job]
	if p.Action == api.PlanNone || p.Action == api.PlanScale {
		image = api.ParseImageConfig(p.state.Deploy(p.Job, p.From).GetImage())
	}
	return placement.RuntimeOf(&p.spec, image)
}

// describeContainers says which containerizers the agents would use, and what the others lack.
func (p *planner) describeContainers() {
	if p.Action == api.PlanNone || !p.spec.NeedsImages() {
		return
	}
	runtime, agents := p.runtime(), p.observed.Agents
	counts, example := map[api.Containerizer]int{}, ""
	for i := range agents {
		c := agents[i].Images.Choose(runtime)
		if counts[c]++; c == "" && example == "" {
			example = agents[i].Host + " " + agents[i].Images.WhyNot(runtime)
		}
	}
	for _, c := range runtime.Containerizers {
		if counts[c] > 0 {
			p.Containers = append(p.Containers,
				fmt.Sprintf("runs with the %s containerizer on %s", c, english.Count(counts[c], "agent")))
		}
	}
	if example != "" {
		p.Containers = append(p.Containers,
			fmt.Sprintf("cannot run on %s: %s", english.Count(counts[""], "agent"), example))
	}
	if counts[api.ContainerizerDocker] > 0 && p.spec.LargestNeeds().Disk > 0 {
		p.warnf("resources.disk is reserved, but the docker containerizer does not enforce it")
	}
}

// checkImageSettings warns of settings of the image that have no effect.
func (p *planner) checkImageSettings() {
	s, image := &p.spec, p.images[p.Job]
	if image == nil {
		return
	}
	if image.Health != nil && !s.HasChecks() && s.Kind == api.KindService {
		p.warnf("the image's HEALTHCHECK is not used: add health: {image: true}")
	}
	// A job with a single assigned port relies on the replacement.
	mayBeWrongPort := len(s.Ports) > 1 || len(s.Ports) == 1 && s.PortMappings[s.Ports[0]].Container != 0
	if port := image.Env["PORT"]; port != "" && mayBeWrongPort && s.ImagePort(image) == "" &&
		!slices.Contains(s.VariableNames(), "PORT") {
		p.warnf("the port %s replaces the image's PORT=%s: to choose another, set PORT in env or env_templates",
			s.Ports[0], strict.Shorten(port))
	}
}

// allTasks yields the tasks of all jobs.
func (p *planner) allTasks(yield func(*record.Task) bool) {
	more := true
	p.state.Jobs("", func(j *record.Job) bool {
		p.state.JobTasks(j.Key, "", func(t *record.Task) bool {
			more = yield(t)
			return more
		})
		return more
	})
}

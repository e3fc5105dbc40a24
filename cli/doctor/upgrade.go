package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
)

type conflict struct {
	behavior string
	affects  func(*api.Spec, *config.Server) bool
}

// conflicts are the cases in which jobs behave differently than in release 38c3ddc9, while jobs of later releases may
// rely on the difference.
var conflicts = []conflict{
	{"templates fill in $(NAME) from env or secrets", func(s *api.Spec, _ *config.Server) bool {
		return fillsOwnVariables(s)
	}},
	{"a drain stops instances with volumes before its deadline", func(s *api.Spec, _ *config.Server) bool {
		return s.IsStateful()
	}},
	{"instances with volumes can be preempted, and keep only their disk while they are stopped",
		func(s *api.Spec, c *config.Server) bool { return s.IsStateful() && !isProduction(s, c) }},
	{"availability does not prevent preemption", func(s *api.Spec, c *config.Server) bool {
		return s.Availability != nil && !isProduction(s, c)
	}},
	{"everyone who can read Mesos sees the labels", func(s *api.Spec, _ *config.Server) bool {
		return s.Kind == api.KindService && len(s.Labels) > 0
	}},
}

// checkUpgrade names the jobs that a change of Perigee's behavior may affect.
func (d *doctor) checkUpgrade(ctx context.Context) []Finding {
	found := checkCopies(d.specs)
	if len(d.specs) > 0 && d.mayBeUpgraded(ctx) {
		found = append(found, d.listConflicts()...)
	}
	return found
}

// mayBeUpgraded reports whether release 38c3ddc9, which did not record its version, may have created the cluster.
func (d *doctor) mayBeUpgraded(ctx context.Context) bool {
	client, err := d.peerClient()
	if err != nil {
		return true
	}
	defer client.CloseIdleConnections()
	var scheduler api.Scheduler
	return d.getJSON(ctx, client, "/v1/scheduler", &scheduler) != nil || scheduler.FirstVersion == ""
}

// listConflicts names the jobs that conflicts affect. It does not warn, since nothing is wrong with a job that was
// written for a later release.
func (d *doctor) listConflicts() (found []Finding) {
	const prefix = "unlike in release 38c3ddc9, "
	for _, c := range slices.Concat(conflicts, imageConflicts) {
		var jobs []string
		for _, spec := range d.specs {
			if c.affects(spec, d.Config) {
				jobs = append(jobs, spec.Job)
			}
		}
		if len(jobs) > 0 {
			found = append(found, passed(prefix+"%s: %s", c.behavior, strings.Join(jobs, ", ")))
		}
	}
	if slices.ContainsFunc(d.specs, func(s *api.Spec) bool { return s.Kind == api.KindService }) {
		found = append(found, passed(prefix+"Mesos-DNS has the name NAME.STAGE.TEAM, and none per instance: all services"))
	}
	if len(d.specs) > 0 && d.Config.Access.Exec {
		found = append(found, passed(prefix+"only access.exec blocks exec, not the ACLs and flags of agents: all jobs"))
	}
	return found
}

func isProduction(s *api.Spec, c *config.Server) bool {
	return slices.Contains(c.Stages.ProductionStages(), api.JobKey(s.Job).Stage())
}

// fillsOwnVariables reports whether a job's env or secrets change the result of one of its templates.
func fillsOwnVariables(s *api.Spec) bool {
	for _, program := range s.Programs() {
		values := map[string]string{}
		dependsOnValues := func(text string) bool { return api.FillTemplate(text, values) != api.FillTemplate(text, nil) }
		for name := range program.Env {
			values[name] = ""
		}
		for _, f := range program.Files {
			if f.Template && dependsOnValues(f.Content) {
				return true
			}
		}
		for name, secret := range program.Secrets { // files do not get these
			if !secret.File {
				values[name] = ""
			}
		}
		for _, text := range program.EnvTemplates {
			if dependsOnValues(text) {
				return true
			}
		}
	}
	return false
}

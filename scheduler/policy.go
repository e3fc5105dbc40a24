package scheduler

import (
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/admit"
)

// PolicyOf returns what a valid configuration allows jobs to have.
func PolicyOf(c *config.Server) admit.Policy {
	u := usersOf(c)
	p := admit.Policy{
		MaxInstances: c.Limits.Instances, ExecutorUser: u.executors, DefaultUser: u.tasks, Signed: c.Signatures.RequiredFor(),
		Balancer: c.Balancer.URL != "", Vault: c.Secrets.Vault.URL != "",
	}
	volumes, _ := c.Images.VolumeRules()
	for _, r := range volumes {
		p.Volumes = append(p.Volumes, admit.VolumeRule(r))
	}
	users, _ := c.Jobs.UserRules()
	for _, r := range users {
		p.Users = append(p.Users, admit.UserRule(r))
	}
	p.Registries, p.ArtifactHosts = sourceRules(c.Jobs.Registries), sourceRules(c.Jobs.ArtifactHosts)
	return p
}

func sourceRules(setting string) (rules []admit.SourceRule) {
	parsed, _ := config.SourceRules(setting)
	for _, r := range parsed {
		rules = append(rules, admit.SourceRule(r))
	}
	return rules
}

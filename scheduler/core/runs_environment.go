package core

import (
	"fmt"
	"maps"

	"github.com/perigee-sched/perigee/api"
)

// checkEnv checks the variables that runs are started with.
func (rn *runs) checkEnv(j *job, op StartRuns) *Error {
	var problems []api.ProblemField
	for i, n := range op.Runs {
		for _, p := range api.CheckRunEnv(n.Env) {
			p.Location = fmt.Sprintf("runs[%d].%s", i, p.Location)
			problems = append(problems, p)
		}
		d, _ := j.deployFor(n, i) // bindRuns has checked it
		for _, name := range d.class.spec.Identity.ConflictingVariables() {
			if _, ok := n.Env[name]; ok {
				problems = append(problems, api.ProblemField{Location: fmt.Sprintf("runs[%d].env.%s", i, name),
					Message: "conflicts with the job's identity.aws_role: leave it out"})
			}
		}
		if len(problems) >= maxParameterProblems {
			break
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return &Error{Kind: Invalid, Detail: "the environment variables for " + op.Job + " are not valid", Fields: problems}
}

// env returns the variables that a task's run was started with.
func (t *task) env() map[string]string {
	if t.run == nil {
		return nil
	}
	return t.run.rec.Env
}

// withEnv returns a spec with other variables, which also replace its secrets of the same names.
func withEnv(spec api.Spec, env map[string]string) api.Spec {
	spec.Env, spec.Secrets = maps.Clone(spec.Env), maps.Clone(spec.Secrets)
	if spec.Env == nil {
		spec.Env = map[string]string{}
	}
	maps.Copy(spec.Env, env)
	spec.EnvTemplates = maps.Clone(spec.EnvTemplates)
	for name := range env {
		delete(spec.EnvTemplates, name)
	}
	maps.DeleteFunc(spec.Secrets, func(name string, one api.Secret) bool {
		_, replaced := env[name]
		return replaced && !one.File
	})
	return spec
}

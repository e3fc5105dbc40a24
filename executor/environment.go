package executor

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// agentIPVariable is how Mesos tells its command tasks the address to advertise.
const agentIPVariable = "LIBPROCESS_IP"

// inheritedEnv returns the variables of the executor's own environment that tasks get: the program path,
// language and time zone. They may all be missing, because Mesos passes only those in the agent's
// --executor_environment_variables. Of Mesos's own variables, tasks get only agentIPVariable: programs that are built
// on Mesos would take the others for their own settings.
func inheritedEnv(environ []string) map[string]string {
	env := map[string]string{}
	for _, v := range environ {
		name, value, _ := strings.Cut(v, "=")
		if name == "PATH" || name == "LANG" || name == "TZ" || strings.HasPrefix(name, "LC_") {
			env[name] = value
		}
	}
	return env
}

var proxyVariables = []string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy"}

// SetProxies makes artifact downloads use the same proxies as tasks.
func (c Config) SetProxies() error {
	for _, name := range proxyVariables {
		if value, ok := c.Environment[name]; ok {
			if err := os.Setenv(name, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// commonEnvironment returns the variables that all tasks outside of images have, unless they set others.
func commonEnvironment(sandbox string, user process.User, configured map[string]string) map[string]string {
	env := map[string]string{
		"PATH":    defaultPath,
		"LANG":    "C.UTF-8", // otherwise programs assume ASCII
		"HOME":    sandbox,
		"TMPDIR":  filepath.Join(sandbox, "tmp"),
		"USER":    user.Name,
		"LOGNAME": user.Name,
		"SHELL":   "/bin/sh",
	}
	maps.Copy(env, configured)
	return env
}

// environment returns the environment of the task's processes, sorted by name. The job's variables override the common
// ones, and Perigee's override both. secretsDir is the directory of secret files, or "" if there are none.
func (t *task) environment(common map[string]string, secretsDir string) []string {
	env := map[string]string{}
	canBindAgentIP := t.definition.Spec.NetworkMode() == api.NetworkHost
	if t.config.AgentIP != "" && canBindAgentIP {
		env[agentIPVariable] = t.config.AgentIP
	}
	maps.Copy(env, common)
	maps.Copy(env, t.definition.Spec.Env)
	maps.Copy(env, t.secrets.Variables())
	for _, name := range t.definition.Spec.Identity.ConflictingVariables() {
		delete(env, name) // from executor.environment or the image
	}
	maps.Copy(env, t.variables(secretsDir))
	if templates := t.definition.Spec.EnvTemplates; len(templates) > 0 {
		values := t.templateValues(secretsDir)
		maps.Copy(values, t.secrets.Variables())
		for name, text := range templates {
			env[name] = api.FillTemplate(text, values)
		}
	}
	list := make([]string, 0, len(env))
	for _, name := range slices.Sorted(maps.Keys(env)) {
		list = append(list, name+"="+env[name])
	}
	return list
}

// variables returns the variables that Perigee sets and documents.
func (t *task) variables(secretsDir string) map[string]string {
	sandbox := t.sandbox()
	env := t.definition.Variables(sandbox)
	if t.definition.Run != "" {
		env["PERIGEE_VALUES"] = filepath.Join(sandbox, valuesFile)
	}
	if secretsDir != "" {
		env[secretsVariable] = secretsDir
		maps.Copy(env, t.definition.IdentityVariables(secretsDir, t.secrets.APIURL()))
	}
	return env
}

// templateValues returns the values of placeholders, without secrets.
func (t *task) templateValues(secretsDir string) map[string]string {
	values := t.definition.TemplateValues(t.sandbox())
	maps.Copy(values, t.variables(secretsDir))
	return values
}

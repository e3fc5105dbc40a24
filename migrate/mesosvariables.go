package migrate

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// mesosVariable matches a use of a variable that Mesos's own executors pass to their tasks, other than MESOS_SANDBOX.
var mesosVariable = lazyregexp.New(`\$\{?(LIBPROCESS_(?:IP|PORT)|MESOS_(?:AGENT_ENDPOINT|ALLOCATION_ROLE|CHECKPOINT|` +
	`CONTAINER_(?:IP|NAME)|DIRECTORY|EXECUTOR_(?:ID|AUTHENTICATION_TOKEN|SHUTDOWN_GRACE_PERIOD)|FRAMEWORK_ID|` +
	`HTTP_COMMAND_EXECUTOR|NATIVE_(?:JAVA_)?LIBRARY|RECOVERY_TIMEOUT|SLAVE_P?ID|SUBSCRIPTION_BACKOFF_MAX))\b`)

// These match shell code in JSON: the start of ${NAME:-default}, and NAME=value.
var (
	useWithDefault  = lazyregexp.New(`\$\{\w+:?[-=]`)
	shellAssignment = lazyregexp.New(`((?:LIBPROCESS|MESOS)_\w+)=((?:\\"|[^\s;"\\])*)`)
)

// mesosVariableAdvice has the closest replacements of these variables.
var mesosVariableAdvice = map[string]string{
	"LIBPROCESS_IP":        "outside of the host's network, advertise `$PERIGEE_HOST`, and listen on 0.0.0.0",
	"MESOS_AGENT_ENDPOINT": "use `$PERIGEE_HOST` with the agent's port",
	"MESOS_CONTAINER_IP":   "advertise `$PERIGEE_HOST`, and listen on 0.0.0.0",
	"MESOS_CONTAINER_NAME": "use `$PERIGEE_TASK` as a unique name",
	"MESOS_DIRECTORY":      "use `$MESOS_SANDBOX`",
	"MESOS_EXECUTOR_ID":    "use `$PERIGEE_TASK`",
	"MESOS_SLAVE_ID":       "use `$PERIGEE_HOST` to tell agents apart",
}

// ReportMesosVariables asks for a decision on each variable of Mesos that the job uses, but its tasks will not have.
func (j *Job) ReportMesosVariables() {
	text, err := j.Spec.Canonical()
	if err != nil {
		return // writing the file reports the error
	}
	var reported []string
	for _, match := range mesosVariable().FindAllSubmatch(useWithDefault().ReplaceAll(text, nil), -1) {
		name := string(match[1])
		if slices.Contains(reported, name) || setsVariable(j.Spec, name) || assignsVariable(text, name) {
			continue
		}
		reported = append(reported, name)
		j.AddNote(Decide, "$"+name, "Mesos set this variable, but here it is empty: %s",
			cmp.Or(mesosVariableAdvice[name], "set it in `env`, or do without it"))
	}
}

func setsVariable(s *api.Spec, name string) bool {
	_, isLiteral := s.Env[name]
	_, isTemplate := s.EnvTemplates[name]
	isFromAgent := name == "LIBPROCESS_IP" && s.NetworkMode() == api.NetworkHost
	return isLiteral || isTemplate || isFromAgent
}

// assignsVariable reports whether a command in a spec's JSON sets a variable, and does not just pass it on.
func assignsVariable(spec []byte, name string) bool {
	return slices.ContainsFunc(shellAssignment().FindAllSubmatch(spec, -1), func(match [][]byte) bool {
		return string(match[1]) == name && !bytes.Contains(useWithDefault().ReplaceAll(match[2], nil), match[1])
	})
}

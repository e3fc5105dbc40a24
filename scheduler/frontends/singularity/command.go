package singularity

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	report "github.com/perigee-sched/perigee/migrate"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// argsParameter is the parameter of runs that has the arguments of Singularity's run requests.
const argsParameter = "args"

// argsSuffix is the end of a command that takes the arguments of a run.
const argsSuffix = ` "$@"`

// Separators between the preamble and the command. They differ so that an added exec can be distinguished from the
// client's own: clients compare the command with the one they sent.
const plainSep, execSep = "; ", " && exec "

const setArgs = `eval "set -- $PARAM_ARGS"`

var (
	// opaque matches the parts of a line whose characters are no operators.
	opaque = lazyregexp.New(`(?s)'[^']*'|"(?:\\.|[^"\\])*"|\\.|\$\((?:[^()]|\([^()]*\))*\)|[<>]&`)
	// closedEnd matches a line after which further words would not be arguments.
	closedEnd = lazyregexp.New(`<<|(^|[\s;])#.*$|[;&|\\]$|` +
		`(\)|[;&\n]\s*(done|fi|esac|}))([ \t<>][^;&|\n]*)?$|(^|[;&|\n])(\s*\w+=\S*)+$`)
)

// acceptArguments lets runs add arguments, unless the command ends in something that takes none, such as a loop.
func acceptArguments(s *api.Spec) {
	line := strings.TrimSpace(s.Command)
	s.Parameters = nil
	switch {
	case s.Kind == api.KindService, s.Image == "" && line == "",
		closedEnd().MatchString(opaque().ReplaceAllString(line, "x")):
		return
	case line == "":
		s.Args = append(s.Args, "$(PARAM_ARGS...)")
	case process.Exec(line) != line:
		s.Command = setArgs + execSep + line + argsSuffix
	default:
		s.Command = setArgs + plainSep + line + argsSuffix
	}
	s.Parameters = map[string]api.Parameter{
		argsParameter: {Default: new(""), Description: "further arguments of the command, quoted for a shell"},
	}
}

// preamble returns the shell code that releases without env_templates put before a command.
func preamble(s *api.Spec) string {
	line := `export TASK_ID="$PERIGEE_TASK" TASK_HOST="$PERIGEE_HOST" TASK_REQUEST_ID=` +
		report.ShellQuote(s.Labels[migrate.RequestLabel]) +
		" TASK_DEPLOY_ID=" + report.ShellQuote(s.Labels[migrate.DeployLabel])
	if s.Kind == api.KindService {
		line += " INSTANCE_NO=$((PERIGEE_INSTANCE + 1))"
	}
	for i, name := range s.Ports {
		line += fmt.Sprintf(` PORT%d="$PORT_%s"`, i, strings.ToUpper(name))
	}
	if s.Kind == api.KindBatch {
		line += plainSep + setArgs
	}
	return line
}

// unwrapCommand returns the command as the client sent it.
func unwrapCommand(s *api.Spec) string {
	line, wrapped := strings.CutPrefix(s.Command, preamble(s))
	if !wrapped {
		line, wrapped = strings.CutPrefix(line, setArgs)
	}
	if !wrapped {
		return line
	}
	line = strings.TrimPrefix(strings.TrimPrefix(line, execSep), plainSep)
	if s.Kind != api.KindService {
		line = strings.Replace(strings.TrimSuffix(line, argsSuffix), argsSuffix+secret.Marker, secret.Marker, 1)
	}
	return line
}

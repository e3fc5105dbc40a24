package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// foreignFlags maps flags of other schedulers to advice on their equivalent here.
var foreignFlags = map[string]string{
	"dry-run":        "`perigee plan FILE` shows what a deploy would change",
	"plan":           "`perigee plan FILE` shows what a deploy would change",
	"var":            "write --set NAME=VALUE",
	"var-file":       "write --set-file FILE",
	"namespace":      "--team and --stage choose jobs in lists, --stage a stage of a job file",
	"all-namespaces": "lists include all teams and stages",
	"watch":          "`perigee event list -f` follows events, `perigee deploy show JOB --watch` a deploy",
	"replicas":       "write the number after the job: `perigee scale JOB 3`",
}

// foreignShortFlags maps one-letter flags of other schedulers to their long form.
var foreignShortFlags = map[string]string{"w": "watch", "A": "all-namespaces"}

// explainMisuse makes a command and its subcommands report missing or extra arguments in plain words.
// Cobra's own messages are meant for programmers.
func explainMisuse(c *cobra.Command) {
	if validate := c.Args; validate != nil {
		c.Args = func(cmd *cobra.Command, args []string) error {
			err := validate(cmd, args)
			if err == nil || errors.As(err, new(*exit.Error)) {
				return err
			}
			return argCountError(cmd, args)
		}
	}
	for _, sub := range c.Commands() {
		explainMisuse(sub)
	}
}

// argCountError returns an error for a command with too few or too many arguments. Their names come from
// the command's Use.
func argCountError(c *cobra.Command, args []string) error {
	var names []string
	needed := 0
	for _, word := range strings.Fields(c.Use)[1:] {
		if strings.HasPrefix(word, "-") {
			break
		}
		if names = append(names, word); !strings.HasPrefix(word, "[") {
			needed++
		}
	}
	synopsis := strings.Join(append([]string{c.CommandPath()}, names...), " ")
	if len(args) < needed {
		return exit.Usagef("%s is missing: write `%s`", strings.TrimSuffix(names[len(args)], "..."), synopsis)
	}
	extra := args[len(names)]
	if c.HasSubCommands() && len(names) == 0 {
		return unknownCommand(c, extra)
	}
	advice := fmt.Sprintf("write `%s`", synopsis)
	_, _, _, parseErr := api.ParseJobKey(extra)
	switch {
	case strings.Contains(extra, "=") && c.Flags().Lookup("param") != nil:
		advice = "a parameter is written --param " + extra
	case parseErr == nil && c.Flags().Lookup("job") != nil:
		advice = "write --job " + extra
	}
	return exit.Usagef("unexpected argument %q: %s", extra, advice)
}

// unknownCommand returns an error for a subcommand that does not exist.
func unknownCommand(c *cobra.Command, typed string) error {
	var names, suggestions []string
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
			names = append(names, sub.Aliases...)
		}
	}
	for _, name := range names {
		if len(typed) > 1 && strings.HasPrefix(name, typed) || name == verbSynonyms[typed] {
			suggestions = append(suggestions, name)
		}
	}
	if listing := listingFor(c, typed); listing != "" { // the nearest name may be a verb that starts work
		suggestions = []string{listing}
	} else if name := nearest.Name(typed, names); name != "" && !slices.Contains(suggestions, name) {
		suggestions = append(suggestions, name)
	}
	message := fmt.Sprintf("unknown command %q", typed)
	for i, name := range suggestions {
		message += []string{": did you mean ", " or "}[min(i, 1)] + fmt.Sprintf("`%s %s`", c.CommandPath(), name)
	}
	if len(suggestions) > 0 {
		message += "?"
	}
	if top, _, err := c.Root().Find([]string{typed}); err == nil && top.HasParent() && !top.Hidden && c.Name() == "job" {
		message += fmt.Sprintf("; write `%s`, without job", top.CommandPath())
	}
	if _, _, _, err := api.ParseJobKey(typed); err == nil && c.Name() == "history" {
		message += fmt.Sprintf("; `perigee history task list --job %s` lists its finished tasks", typed)
	}
	return exit.Usagef("%s", message)
}

// listingFor returns the subcommand of c that lists the things that a plural names, or "".
func listingFor(c *cobra.Command, plural string) string {
	noun, isPlural := strings.CutSuffix(plural, "s")
	if !isPlural {
		return ""
	}
	if c.Name() == "workflow" && noun == "run" {
		return "grid"
	}
	if list, _, err := c.Find([]string{noun, "list"}); err == nil && list.Name() == "list" {
		return noun + " list"
	}
	return ""
}

// verbSynonyms maps other programs' verbs to ours.
var verbSynonyms = map[string]string{
	"ls": "list", "get": "show", "describe": "show", "rm": "remove", "delete": "remove", "add": "create",
	"create": "set",
}

// explainFlagError explains an error from parsing flags in plain words.
func explainFlagError(c *cobra.Command, err error) error {
	var (
		unknown *pflag.NotExistError
		empty   *pflag.ValueRequiredError
		invalid *pflag.InvalidValueError
	)
	switch {
	case errors.As(err, &unknown):
		return unknownFlag(c, unknown)
	case errors.As(err, &empty):
		return exit.Usagef("--%s needs a value", empty.GetFlag().Name)
	case errors.As(err, &invalid):
		return invalidFlag(invalid)
	}
	return exit.Usagef("%w", err)
}

func invalidFlag(e *pflag.InvalidValueError) error {
	name, value, kind := e.GetFlag().Name, e.GetValue(), e.GetFlag().Value.Type()
	isInteger := slices.Contains([]string{"int", "uint", "uint16", "uint32", "uint64"}, kind)
	hasOnlyDigits := value != "" && strings.Trim(value, "0123456789") == ""
	switch {
	case kind == "bool":
		return exit.Usagef("--%s %s: it must be true or false", name, value)
	case isInteger && hasOnlyDigits:
		return exit.Usagef("--%s %s: the number is too large", name, value)
	case isInteger:
		return exit.Usagef("--%s %s: it must be a whole number", name, value)
	}
	return exit.Usagef("--%s: %w", name, e.Unwrap())
}

func unknownFlag(c *cobra.Command, e *pflag.NotExistError) error {
	name := e.GetSpecifiedName()
	if e.GetSpecifiedShortnames() != "" {
		return exit.Usagef("unknown flag -%s%s", name, prefixed(": ", foreignFlags[foreignShortFlags[name]]))
	}
	message := "unknown flag --" + name
	if name == "dry-run" && c.Flags().Lookup("plan") != nil {
		return exit.Usagef("%s: write --plan", message)
	}
	if advice := foreignFlags[name]; advice != "" {
		return exit.Usagef("%s: %s", message, advice)
	}
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	if suggestion := nearest.Name(name, names); suggestion != "" {
		message += ": did you mean --" + suggestion + "?"
	}
	return exit.Usagef("%s", message)
}

var (
	oneOfFlags     = lazyregexp.New(`^at least one of the flags in the group \[(.+)\] is required$`)
	exclusiveFlags = lazyregexp.New(
		`^if any flags in the group \[.+\] are set none of the others can be; \[(.+)\] were all set$`)
	noSuchCommand = lazyregexp.New(`(?s)^unknown command (".*?") for "`)
)

// explainUsageError explains cobra's other command line errors in plain words.
func explainUsageError(c *cobra.Command, err error) error {
	flags := func(names string) []string {
		words := strings.Fields(names)
		for i := range words {
			words[i] = "--" + words[i]
		}
		return words
	}
	text := err.Error()
	if m := oneOfFlags().FindStringSubmatch(text); m != nil {
		return exit.Usagef("%s is missing", strings.Join(flags(m[1]), " or "))
	}
	if m := exclusiveFlags().FindStringSubmatch(text); m != nil {
		return exit.Usagef("%s exclude each other: leave one out", strings.Join(flags(m[1]), " and "))
	}
	if m := noSuchCommand().FindStringSubmatch(text); m != nil {
		if typed, err := strconv.Unquote(m[1]); err == nil {
			return unknownCommand(c, typed)
		}
	}
	return exit.Usagef("%w", err)
}

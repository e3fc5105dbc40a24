package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/cli/exit"
)

// Annotations of commands.
const (
	// nounMark is on commands that group the verbs for one kind of object. docs/reference/cli.md#verbs-and-nouns has
	// the rule that they follow.
	nounMark = "noun"
	// verbMark is on nouns that are verbs too, such as deploy.
	verbMark = "verb"
)

// section is a line of `perigee --help`.
type section struct {
	title    string
	commands []*cobra.Command
}

func verbSections(a *app, extra []*cobra.Command) []section {
	return []section{
		{"Write", []*cobra.Command{initCommand(a), validateCommand(a), renderCommand(a), schemaCommand(a.output),
			importCommand(a)}},
		{"Deploy", []*cobra.Command{planCommand(a), deployNoun(a), rollbackCommand(a), promoteCommand(a),
			pulseCommand(a), cancelCommand(a)}},
		{"Run", []*cobra.Command{runNoun(a), rerunCommand(a), scaleCommand(a), pauseCommand(a), resumeCommand(a)}},
		{"Repair", []*cobra.Command{restartCommand(a), bounceCommand(a), killCommand(a), skipHealthCommand(a),
			rebalanceCommand(a), redeployCommand(a)}},
		{"Inspect", []*cobra.Command{statusCommand(a), explainCommand(a), logsCommand(a), execCommand(a),
			topCommand(a), usageCommand(a), queueCommand(a), findCommand(a)}},
		{"Set up", slices.Concat([]*cobra.Command{loginCommand(a), logoutCommand(a)}, machineCommands(a), extra,
			[]*cobra.Command{profileCommand(a), versionCommand(a.output)})},
	}
}

func nounSections(a *app) []section {
	return []section{
		{"Work", []*cobra.Command{jobNoun(a), workflowCommand(a), taskNoun(a), deployGroupNoun(a),
			repositoryCommand(a)}},
		{"Resources", []*cobra.Command{secretCommand(a), volumeCommand(a), poolCommand(a), imageNoun(a),
			outputNoun(a), endpointNoun(a)}},
		{"Events", []*cobra.Command{eventNoun(a), notificationNoun(a), webhookCommand(a), historyCommand(a),
			auditNoun(a)}},
		{"Cluster", []*cobra.Command{agentNoun(a), alsoVerb(schedulerCommand(a)), holdNoun(a), quarantineCommand(a),
			stateCommand(a)}},
		{"Access", []*cobra.Command{contextCommand(a), tokenCommand(a), identityCommand(a), quotaCommand(a),
			userCommand(a)}},
	}
}

// addCommands builds the tree of commands below root, and its help.
func (a *app) addCommands(root *cobra.Command, extra []*cobra.Command) {
	verbs, nouns := verbSections(a, extra), nounSections(a)
	for _, s := range verbs {
		root.AddCommand(s.commands...)
	}
	for _, s := range nouns {
		root.AddCommand(s.commands...)
		for _, c := range s.commands {
			markNouns(c)
		}
	}
	root.AddCommand(foreignAliases(a)...)
	root.AddCommand(foreignCommandStubs()...)
	a.setHelp(root, verbs, nouns)
}

// noun returns a command that only groups verbs.
func noun(name, short string, verbs ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: name, Short: short}
	c.AddCommand(verbs...)
	return c
}

// markNouns marks a command, and those below it that have verbs, as nouns. A noun without its verb is an error.
func markNouns(c *cobra.Command) {
	if !c.HasSubCommands() {
		return
	}
	mark(c, nounMark)
	if !hasMark(c, verbMark) {
		c.Args, c.RunE, c.ValidArgsFunction = cobra.NoArgs, missingVerb, cobra.NoFileCompletions
	}
	for _, sub := range c.Commands() {
		markNouns(sub)
	}
}

func missingVerb(c *cobra.Command, _ []string) error {
	var verbs []string
	for _, sub := range c.Commands() {
		verbs = append(verbs, sub.Name())
	}
	return exit.Usagef("a verb is missing: `%s` has %s", c.CommandPath(), strings.Join(verbs, ", "))
}

// alsoVerb marks a command as both a noun and a verb.
func alsoVerb(c *cobra.Command) *cobra.Command {
	mark(c, nounMark)
	mark(c, verbMark)
	return c
}

func mark(c *cobra.Command, name string) {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[name] = "true"
}

func hasMark(c *cobra.Command, name string) bool { return c.Annotations[name] != "" }

// verb is one use of a command that has several, such as `job show` of `status`. All run the same code, so they
// cannot drift apart.
type verb struct {
	use, short, long, example string
	args                      cobra.PositionalArgs
	flags                     []string          // the flags that apply to this use
	preset                    map[string]string // values of other flags
}

func (v verb) of(general *cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use: v.use, Short: cmp.Or(v.short, general.Short), Long: v.long, Example: v.example, Args: v.args,
		RunE: general.RunE, ValidArgsFunction: cobra.NoFileCompletions,
	}
	if c.Use != c.Name() {
		c.ValidArgs, c.ValidArgsFunction = general.ValidArgs, general.ValidArgsFunction
	}
	for _, name := range v.flags {
		c.Flags().AddFlag(general.Flags().Lookup(name))
	}
	for name, value := range v.preset {
		must(general.Flags().Set(name, value))
	}
	return c
}

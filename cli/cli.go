// Package cli is the command line: what users type and read. The API defines what requests mean.
//
// A file is named for its command first: scale.go, deploy_group.go, run_each.go. Two more prefixes are for what all
// commands use:
//
//   - app_: the tree of commands, the connection and its credentials, arguments and errors. withClient and withJob give
//     a command its client.
//   - print: the output type, which prints a response as JSON or as text, a list with what it leaves out, and the
//     result of a write.
//
// Mechanisms that need no command have packages: await, confirm, exit, jobpattern, layout and paging.
//
// The commands that run servers or open their files only pass their flags to packages scheduler, restore, doctor and
// dev. They are in the files named *_linux.go: on other systems, the program is only a client, and app_elsewhere.go
// replaces them with stubs that return an error.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/build"
)

// DefaultAPI is the scheduler's default address.
const DefaultAPI = "http://127.0.0.1:7300"

const tagline = "Perigee runs services, crons, batch jobs and workflows on Apache Mesos."

// Streams are the standard streams and the environment of a command.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
	Environ  []string // in the form of os.Environ
}

// Standard returns the streams and environment of the process.
func Standard() Streams {
	return Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Environ: os.Environ()}
}

// Run executes a command line, given without the program's name, and returns the exit status. extra
// commands are added to those of this package. Cancelling ctx ends the command.
func Run(ctx context.Context, args []string, s Streams, extra ...*cobra.Command) int {
	a := &app{output: newOutput(s), In: s.In, Environ: s.Environ}
	a.apiURL = a.selectedURL
	root := a.root(extra)
	root.SetArgs(args)
	command, err := root.ExecuteContextC(ctx)
	if err != nil && !a.started {
		a.command = command
		if !errors.As(err, new(*exit.Error)) {
			err = explainUsageError(command, err)
		}
	}
	if err == nil {
		err = a.writeErr()
	}
	if ctx.Err() != nil && err != nil {
		err = &exit.Error{Code: exit.Interrupted, Err: err, Quiet: errors.Is(err, context.Canceled)}
	}
	return a.reportError(err)
}

// app is the command being executed.
type app struct {
	*output
	In      io.Reader
	Environ []string
	api     string         // flag --api
	token   string         // flag --token
	ca      string         // flag --ca
	started bool           // arguments and flags were valid
	command *cobra.Command // the command whose arguments or flags were invalid

	contextName    string       // flag --context
	isAPIEmpty     bool         // --api "", as from an unset variable in a script
	isTokenEmpty   bool         // likewise
	skipSavedToken bool         // the command needs none, and the saved one may be invalid
	selected       *destination // set by destination
	outages        outages
}

func (a *app) root(extra []*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:   "perigee",
		Short: "Services, crons, batch jobs and workflows on Apache Mesos",
		Long: tagline + `

A job is named team/stage/name, such as web/devel/hello. Commands talk to the
scheduler of --api, PERIGEE_API or your context, or else to ` + DefaultAPI + `.`,
		SilenceErrors: true, SilenceUsage: true,
		DisableSuggestions: true, // unknownCommand makes its own
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			a.isAPIEmpty = cmd.Flags().Changed("api") && a.api == ""
			a.isTokenEmpty = cmd.Flags().Changed("token") && a.token == ""
			switch {
			case cmd.Flags().Changed("context") && a.contextName == "":
				return errors.New("--context is empty: name a context, or omit the flag to use the current one")
			case a.format == "wide":
				a.format, a.wide = "table", true
			case a.format == "yaml" && cmd.Name() == "render":
				a.format = "table" // which render prints as YAML
			case a.format == "":
				a.format = "table"
			case !slices.Contains(outputFormats, a.format):
				return fmt.Errorf("unknown output format -o %q: it must be table, wide, json or yaml", a.format)
			}
			return nil
		},
	}
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	root.SetIn(a.In)
	root.PersistentFlags().StringVar(&a.contextName, "context", "",
		"cluster that you signed in to (default $PERIGEE_CONTEXT, or the current one)")
	must(root.RegisterFlagCompletionFunc("context", a.completeContexts))
	root.PersistentFlags().StringVar(&a.api, "api", "",
		"address of the scheduler, or several with commas (default $PERIGEE_API, the context's, or "+DefaultAPI+")")
	root.PersistentFlags().StringVar(&a.token, "token", "", "access token (default $PERIGEE_TOKEN, "+
		"the context's, or ~/.config/perigee/token); other users of this machine can see it if you pass it here")
	root.PersistentFlags().StringVar(&a.ca, "ca", "",
		"file with the CA certificates to trust (default $PERIGEE_CA, the context's, or the system's)")
	root.PersistentFlags().StringVarP(&a.format, "output", "o", "table",
		"table, wide (a table with all columns), json or yaml")
	a.addCommands(root, extra)
	root.Version = build.Version
	root.SetVersionTemplate("perigee {{.Version}}\n")
	root.SetFlagErrorFunc(explainFlagError)
	explainMisuse(root)
	addFlagSynonyms(root)
	a.trackStart(root)
	must(root.MarkPersistentFlagFilename("ca", "pem", "crt"))
	must(root.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions(outputFormats, cobra.ShellCompDirectiveNoFileComp)))
	return root
}

// trackStart makes all commands set a.started when they run. By then, cobra has checked arguments and
// flags.
func (a *app) trackStart(c *cobra.Command) {
	if run := c.RunE; run != nil {
		c.RunE = func(cmd *cobra.Command, args []string) error {
			a.started = true
			return run(cmd, args)
		}
	}
	for _, sub := range c.Commands() {
		a.trackStart(sub)
	}
}

// must panics on errors that only a bug can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

func versionCommand(o *output) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version, its commit and date", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if o.isJSON() {
				return o.printJSON(map[string]string{
					"version": build.Version, "commit": build.Commit, "date": build.Date,
				})
			}
			suffix := ""
			if build.Commit != "" {
				suffix = fmt.Sprintf(" (commit %s of %s)", build.Commit, build.Date)
			}
			o.println("perigee", build.Version+suffix)
			return nil
		},
	}
}

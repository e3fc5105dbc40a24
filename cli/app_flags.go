package cli

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
)

// durationVar adds a flag for a duration in the format of job files: 90s, 1h30m, 2d.
func durationVar(c *cobra.Command, d *time.Duration, name string, value time.Duration, use string) {
	*d = value
	c.Flags().Var((*durationFlag)(d), name, use)
}

type durationFlag time.Duration

func (d *durationFlag) String() string {
	if *d == 0 {
		return "0" // so that help leaves it out
	}
	return api.Duration(*d).String()
}

func (d *durationFlag) Set(text string) error { return (*api.Duration)(d).UnmarshalText([]byte(text)) }
func (d *durationFlag) Type() string          { return "duration" }

// namesVar adds a flag for names, which may be repeated or separated by commas.
func namesVar(c *cobra.Command, names *[]string, name, use string) {
	c.Flags().Var((*namesFlag)(names), name, use)
}

type namesFlag []string

func (n *namesFlag) String() string { return strings.Join(*n, ",") }
func (n *namesFlag) Type() string   { return "names" }

func (n *namesFlag) Set(text string) error {
	names := strict.Split(text)
	if len(names) == 0 { // an unset variable must not select everything
		return errors.New("is empty")
	}
	*n = append(*n, names...)
	return nil
}

// repeatFlags are the flags of the commands that repeat or backfill runs.
type repeatFlags struct {
	plan, wait bool
	timeout    time.Duration
}

func (f *repeatFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.plan, "plan", false, "only show what would run")
	c.Flags().BoolVarP(&f.wait, "wait", "w", false,
		"wait until the runs end; the exit status is 0 if all have succeeded")
	durationVar(c, &f.timeout, "timeout", 0, "stop waiting after this time; the runs continue")
	c.MarkFlagsMutuallyExclusive("plan", "wait")
}

// addFlagSynonyms lets a command and its subcommands take --host for --agent, and the reverse.
func addFlagSynonyms(c *cobra.Command) {
	for name, synonym := range map[string]string{"host": "agent", "agent": "host"} {
		if flags := c.Flags(); flags.Lookup(name) != nil && flags.Lookup(synonym) == nil {
			flags.SetNormalizeFunc(func(_ *pflag.FlagSet, typed string) pflag.NormalizedName {
				if typed == synonym {
					typed = name
				}
				return pflag.NormalizedName(typed)
			})
		}
	}
	for _, sub := range c.Commands() {
		addFlagSynonyms(sub)
	}
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

func profileCommand(a *app) *cobra.Command {
	var seconds int
	var kinds []string
	for _, k := range api.ProfileKinds() {
		kinds = append(kinds, k.Name)
	}
	c := &cobra.Command{
		Use: "profile KIND [FILE]", Short: "Write a CPU or memory profile of a scheduler to a file",
		Args: cobra.RangeArgs(1, 2), ValidArgs: kinds,
		Long: `Profiles the scheduler at --api, whether it leads or not. You must be an admin of all teams.

  cpu        CPU time by function, over 30 seconds (at most 300)
  heap       memory in use
  allocs     memory allocated since the start
  goroutine  the stacks of all goroutines
  trace      an execution trace of 1 second (at most 10)

FILE must not exist. Its default name contains the kind and the time; - is standard output.`,
		Example: "  perigee profile cpu --seconds 10\n  perigee profile heap heap.pprof",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			kind := args[0]
			dest := fmt.Sprintf("perigee-%s-%s.%s", kind, time.Now().UTC().Format("20060102T150405Z"), goToolFor(kind))
			if len(args) > 1 {
				dest = args[1]
			}
			switch {
			case !slices.Contains(kinds, kind):
				return exit.Usagef("%q is not a kind of profile: use one of %s", kind, strings.Join(kinds, ", "))
			case cmd.Flags().Changed("seconds") && seconds < 1:
				return exit.Usagef("--seconds is %d; it must be at least 1", seconds)
			case dest != standardStream:
				return saveProfile(cmd.Context(), a.output, c, profileFile{File: dest, Kind: kind, seconds: seconds})
			case a.terminal:
				return exit.Usagef("a profile is not text: name a file, or redirect the output")
			}
			p, err := c.Profile(cmd.Context(), kind, seconds)
			if err == nil {
				_, err = a.Out.Write(p.Content)
			}
			return err
		}),
	}
	c.Flags().IntVar(&seconds, "seconds", 0, "how long to record (default 30 for cpu, 1 for trace)")
	return c
}

// goToolFor returns the Go tool that reads a kind of profile.
func goToolFor(kind string) string {
	if kind == "trace" {
		return "trace"
	}
	return "pprof"
}

type profileFile struct {
	File    string `json:"file"`
	Kind    string `json:"kind"`
	Role    string `json:"role"`
	Size    int    `json:"size"`
	seconds int
}

// saveProfile creates the file first, so that a bad path does not waste a recording.
func saveProfile(ctx context.Context, o *output, c *client.Client, saved profileFile) error {
	f, err := os.OpenFile(saved.File, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists already: remove it, or name another file", saved.File)
	}
	if err != nil {
		return fmt.Errorf("write profile: %w", err)
	}
	p, err := c.Profile(ctx, saved.Kind, saved.seconds)
	if err == nil {
		saved.Size, err = f.Write(p.Content)
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		_ = os.Remove(saved.File) // the first error matters more
		return err
	}
	saved.Role = p.Role
	return o.show(saved, func() {
		o.printf("%s: %s profile of the %s at %s, %s. Open it with `go tool %s`.\n", saved.File, saved.Kind, saved.Role,
			c.Base(), formatSize(api.Bytes(saved.Size)), goToolFor(saved.Kind))
	})
}

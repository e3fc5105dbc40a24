//go:build !linux

package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
)

func runSchedulerCommand(*app) *cobra.Command {
	c := linuxOnly("scheduler")
	c.Short, c.Hidden, c.Args = "Show the schedulers, or make the leader hand over", false, cobra.NoArgs
	return c
}

func machineCommands(*app) []*cobra.Command {
	return []*cobra.Command{linuxOnly("doctor"), linuxOnly("dev"), linuxOnly("devcluster")}
}

func secretKeyCommand(*app) *cobra.Command { return linuxOnly("key") }

func journalCommands(*app) []*cobra.Command {
	return []*cobra.Command{linuxOnly("create"), linuxOnly("inspect"), linuxOnly("restore")}
}

func backUpJournal(context.Context, *output, *config.Server, string) error {
	return exit.Usagef("perigee state backup --journal runs on Linux only")
}

// linuxOnly returns a stub for a command that only the Linux build has. The stub accepts any arguments and fails.
func linuxOnly(name string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: "Runs on Linux only", Hidden: true,
		FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return exit.Usagef("%s runs on Linux only", cmd.CommandPath())
		},
	}
}

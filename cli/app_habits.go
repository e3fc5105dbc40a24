package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/cli/exit"
)

// foreignCommands maps commands of other schedulers that have no single equivalent here to advice on what to type.
// Those with an equivalent are aliases of it, or in foreignAliases.
var foreignCommands = map[string]string{
	"stop": "`perigee pause JOB` stops a job and keeps its definition, `perigee kill TASK` ends one task, " +
		"`perigee cancel JOB/RUN` a run, " +
		"`perigee job remove JOB` stops a job for good",
	"get": "`perigee job list` lists jobs, `perigee task list` tasks, `perigee agent list` machines, " +
		"`perigee status JOB` shows a job",
	"start": "`perigee run JOB` starts a batch or cron job, `perigee resume JOB` a paused one, " +
		"`perigee deploy FILE` a new one",
	"create": "`perigee deploy FILE` creates jobs, `perigee webhook create` webhooks, " +
		"`perigee token create` tokens",
	"whoami": "`perigee token whoami` shows who you are",
	"update": "`perigee deploy FILE` updates a job",
	"edit":   "change the job's file, then `perigee deploy FILE`",
	"rollout": "`perigee deploy show JOB --watch` follows a rollout, `perigee rollback JOB` undoes it, " +
		"`perigee bounce JOB` restarts all tasks",
	"killall": "`perigee pause JOB` stops all tasks of a job, `perigee job remove JOB` deletes it as well",
	"inspect": "`perigee status JOB` shows a job, `perigee task show TASK` a task; `-o json` prints all fields",
	"alloc":   "`perigee task list` lists tasks, `perigee task show TASK` shows one, `perigee logs TASK` what it wrote",
	"diff":    "`perigee plan FILE` shows what a deploy would change",
	"node":    "`perigee agent list` lists machines, `perigee agent show HOST` shows one and its tasks",
	"drain":   "`perigee agent drain HOST` moves the tasks of a machine elsewhere",
	"deployment": "`perigee deploy list JOB` lists a job's deploys, " +
		"`perigee deploy show JOB --watch` follows the latest, " +
		"`perigee promote JOB` continues it",
	"cron": "`perigee deploy FILE` schedules a cron job, `perigee run JOB` starts a run now, " +
		"`perigee job list --kind cron` lists them",
	"schedule": "`perigee deploy FILE` schedules a cron job; `perigee run JOB` starts a run now",
}

// foreignCommandStubs returns hidden commands that only print the advice in foreignCommands.
func foreignCommandStubs() []*cobra.Command {
	var all []*cobra.Command
	for verb, advice := range foreignCommands {
		all = append(all, &cobra.Command{
			Use: verb, Hidden: true, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error {
				return exit.Usagef("there is no `perigee %s`:\n  %s", verb, strings.ReplaceAll(advice, ", `", ",\n  `"))
			},
		})
	}
	return all
}

// foreignAliases returns hidden commands that other programs have at the top level, and Perigee below a noun.
func foreignAliases(a *app) []*cobra.Command {
	alias := func(c *cobra.Command, name string, others ...string) *cobra.Command {
		c.Use, c.Aliases, c.Hidden = name+strings.TrimPrefix(c.Use, c.Name()), others, true
		return c
	}
	return []*cobra.Command{
		alias(jobListCommand(a), "ls", "list"),
		alias(jobRemoveCommand(a), "rm", "delete"),
		alias(taskListCommand(a), "ps"),
		alias(agentListCommand(a), "nodes"),
	}
}

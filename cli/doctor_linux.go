package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/doctor"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/english"
)

// machineCommands returns the commands that check this machine or run a cluster on it.
func machineCommands(a *app) []*cobra.Command {
	return []*cobra.Command{doctorCommand(a), devCommand(a)}
}

func doctorCommand(a *app) *cobra.Command {
	var file string
	var flags doctorFlags
	c := &cobra.Command{
		Use: "doctor", Short: "Check this machine and the cluster for what a scheduler needs", Args: cobra.NoArgs,
		Long: `Checks what a scheduler needs, before or after it is started on this machine: its
configuration, files, certificate and clock, ZooKeeper, Mesos, and whether agents can run tasks.
It takes the settings of "perigee scheduler" from the same file, environment and flags. Run it as
the scheduler's user.

To check agents, it registers a framework named "perigee doctor" with the scheduler's role,
runs a one-second task on each agent with some free CPU and memory, and removes the framework.
It does not affect running tasks; new tasks may wait a second longer. --no-agents starts no tasks.
If no scheduler runs yet, start it afterwards: this command listens on api.listen meanwhile.

--probe also tries a memory limit, a sidecar, a volume and exec on one agent of each
configuration, and with --probe-image in that image too. It runs jobs through this machine's
scheduler, with your token, and removes them.

Exits with 1 if a check failed. Warnings do not count.`,
		Example: "  sudo -u perigee perigee doctor\n" +
			"  sudo --preserve-env=PERIGEE_TOKEN -u perigee perigee doctor --probe --probe-image busybox:1\n" +
			"  perigee doctor --config /etc/perigee/perigee.yaml --no-agents -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := flags.options()
			if err != nil {
				return err
			}
			var findings []doctor.Finding
			report := func(f doctor.Finding) {
				findings = append(findings, f)
				if !a.isJSON() {
					printFinding(a.output, f)
				}
			}
			s, origins, err := config.LoadServer(config.ServerFile(file, a.Environ), a.Environ, cmd.Flags())
			if err != nil {
				for _, f := range doctor.ConfigFindings(err) {
					report(f)
				}
			} else {
				o.Config, o.Warnings, o.FindToken, o.Report = s, origins.Warnings, a.doctorToken, report
				doctor.Run(cmd.Context(), o)
			}
			if err := cmd.Context().Err(); err != nil {
				return err
			}
			return summarizeFindings(a.output, findings)
		},
	}
	config.AddServerFlags(c.Flags())
	c.Flags().StringVar(&file, "config", "", "configuration file")
	flags.add(c)
	must(c.MarkFlagFilename("config", "yaml", "yml"))
	return c
}

// doctorFlags say what the doctor runs on agents.
type doctorFlags struct {
	noAgents, probe bool
	team, image     string
	timeout         time.Duration
}

func (f *doctorFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.noAgents, "no-agents", false, "run no tasks on agents")
	c.Flags().BoolVar(&f.probe, "probe", false, "try limits, sidecars, volumes and exec on agents")
	c.Flags().StringVar(&f.image, "probe-image", "", "also probe in this `image`, which must have /bin/sh")
	c.Flags().StringVar(&f.team, "probe-team", "perigee", "`team` that owns the jobs of probes")
	durationVar(c, &f.timeout, "timeout", 0, "stop waiting for a task after this time (default 30s; 5m for probes)")
}

func (f *doctorFlags) options() (doctor.Options, error) {
	o := doctor.Options{Agents: !f.noAgents, Timeout: f.timeout}
	switch probe := f.probe || f.image != ""; {
	case f.timeout < 0:
		return o, exit.Usagef("--timeout is negative: write it as 30s or 10m")
	case probe && f.noAgents:
		return o, exit.Usagef("probes run tasks on agents: leave out --no-agents")
	case probe:
		o.Probe = &doctor.ProbeOptions{Team: f.team, Image: f.image, Timeout: cmp.Or(f.timeout, 5*time.Minute)}
	}
	return o, nil
}

// doctorToken returns the token for the scheduler in the doctor's configuration. It ignores errors: without a token,
// the doctor only reports less.
func (a *app) doctorToken(ctx context.Context, url string, transport http.RoundTripper) (token string) {
	if a.hasExplicitToken() {
		token, _ = a.credentials()
		token, _ = a.orTokenFile(token)
		return token
	}
	f, err := a.contextStore().Load()
	if err == nil {
		for _, name := range f.NamesFor(url) {
			shared, _ := a.sharedToken(f.Find(name))
			token = cmp.Or(token, shared, f.Find(name).Token)
		}
	}
	saved, _ := a.loadFileToken(url, transport)
	if token == "" && saved != nil {
		token, _ = saved.get(ctx)
	}
	return token
}

var findingStyles = map[doctor.Status]textStyle{doctor.OK: green, doctor.Warning: yellow, doctor.Failed: red}

// printFinding prints a finding on one line, and advice on a second one.
func printFinding(o *output, f doctor.Finding) {
	o.printf("%s  %-11s  %s\n", o.paint(findingStyles[f.Status], fmt.Sprintf("%-7s", f.Status)), f.Check,
		o.linkManual(plain.Line(f.Message)))
	if f.Advice != "" {
		o.printf("%22s→ %s\n", "", o.linkManual(plain.Line(f.Advice)))
	}
}

// summarizeFindings prints a summary. It returns an error if a check failed.
func summarizeFindings(o *output, findings []doctor.Finding) error {
	count := map[doctor.Status]int{}
	for _, f := range findings {
		count[f.Status]++
	}
	if o.isJSON() {
		if err := o.printJSON(findings); err != nil {
			return err
		}
	} else {
		o.printf("\n%s, %s.\n", english.Count(count[doctor.Failed], "failure"),
			english.Count(count[doctor.Warning], "warning"))
	}
	if count[doctor.Failed] > 0 {
		return &exit.Error{Code: exit.Failed, Err: errors.New("a check failed"), Quiet: true}
	}
	return nil
}

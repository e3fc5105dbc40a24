package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/endpoints"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

// endpointFlags are the flags of `endpoints`.
type endpointFlags struct {
	watch                         bool
	labels                        []string
	port, template, file, command string
}

func endpointNoun(a *app) *cobra.Command {
	return noun("endpoint", "List the addresses of ready instances", endpointListCommand(a))
}

func endpointListCommand(a *app) *cobra.Command {
	var f endpointFlags
	c := &cobra.Command{
		Use: "list JOB...", Short: "List ready instances, or keep a file with them up to date",
		Args: cobra.ArbitraryArgs,
		Long: `Lists the instances of services that are ready, with their hosts and ports. A job may be
a pattern such as 'web/prod/*', and --label chooses services by label. --watch also prints
every change, and includes services that are deployed later.

--template formats the list for a router or for monitoring:
` + strings.Join(api.EndpointTemplates(), ", ") + `, or a file with
a Go template. --file writes the result to a file, atomically and only if it differs.
With {team}, {stage}, {name} and {port} in its name, there is one for each port of each
service. --exec runs a command after a file has changed.

With --watch and --file, the command keeps running whatever happens: while no scheduler
is reachable, files stay unchanged.`,
		Example: `  perigee endpoint list web/prod/checkout
  perigee endpoint list web/prod/checkout --watch --template haproxy-servers \
      --file /etc/haproxy/checkout.cfg --exec '/etc/haproxy/reload /run/haproxy-master.sock'
  perigee endpoint list --label tier=front --port http --watch --template traefik --file /etc/traefik/perigee.yaml`,
		ValidArgsFunction: completeAllJobs(a, api.KindService),
		RunE: func(cmd *cobra.Command, args []string) error {
			selection := discovery.Selection{Jobs: unique(args), Labels: f.labels}
			if err := checkSelection(selection); err != nil {
				return err
			}
			switch {
			case f.command != "" && f.file == "":
				return exit.Usagef("--exec runs after a file has changed: name the file with --file")
			case f.file != "" && f.template == "":
				return exit.Usagef("--file needs --template: %s, or a file", strings.Join(api.EndpointTemplates(), ", "))
			}
			if err := endpoints.CheckFile(f.file); err != nil {
				return exit.Usagef("--file: %v", err)
			}
			return showEndpoints(cmd.Context(), a, selection, f)
		},
	}
	c.Flags().BoolVarP(&f.watch, "watch", "w", false, "follow changes")
	c.Flags().StringArrayVarP(&f.labels, "label", "l", nil,
		"only services with this label, as name or name=value; may be repeated")
	c.Flags().StringVar(&f.port, "port", "", "only the port with this name")
	c.Flags().StringVarP(&f.template, "template", "t", "",
		"format of the list: "+strings.Join(api.EndpointTemplates(), ", ")+", or a file with a Go template")
	c.Flags().StringVar(&f.file, "file", "", "file to write the formatted list to")
	c.Flags().StringVar(&f.command, "exec", "", "command to run after the file has changed")
	must(c.RegisterFlagCompletionFunc("template",
		func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return api.EndpointTemplates(), cobra.ShellCompDirectiveDefault
		}))
	return c
}

func checkSelection(selection discovery.Selection) error {
	if len(selection.Jobs)+len(selection.Labels) == 0 {
		return exit.Usagef("name jobs, patterns such as 'web/prod/*', or a --label")
	}
	for _, job := range selection.Jobs {
		if api.IsJobPattern(job) {
			continue
		}
		if err := checkJob(job); err != nil {
			return err
		}
	}
	if _, err := selection.Check(); err != nil {
		return exit.Usagef("%v", err)
	}
	return nil
}

// unique returns texts without duplicates, in order.
func unique(texts []string) []string {
	var kept []string
	for _, t := range texts {
		if !slices.Contains(kept, t) {
			kept = append(kept, t)
		}
	}
	return kept
}

func showEndpoints(ctx context.Context, a *app, selection discovery.Selection, f endpointFlags) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	var t *render.Template
	if f.template != "" {
		if t, err = render.ReadTemplate(f.template, f.port); err != nil {
			return &exit.Error{Code: exit.Invalid, Err: err}
		}
	}
	follower := &endpoints.Follower{
		Source:        &endpoints.Stream{Client: c},
		Selection:     selection,
		Port:          f.port,
		Report:        stderrLogger(a.output),
		DescribeError: describeStreamError,
		GetJob:        c.Job,
		State:         new(endpoints.State),
	}
	if f.file != "" {
		follower.State = endpoints.OpenState(f.file, follower.Report)
	}
	w := &endpoints.Writer{
		Template: t, File: f.file, Command: f.command, Output: a.Err, Report: follower.Report, State: follower.State,
	}
	if f.watch && f.file != "" {
		return watchEndpoints(ctx, a.output, follower, w)
	}
	// The job may have been removed since.
	isCached := func(job string) bool { _, ok := follower.State.Services[job]; return ok }
	if err := checkServices(ctx, c, slices.DeleteFunc(slices.Clone(selection.Jobs), isCached)); err != nil {
		return err
	}
	if f.watch {
		return watchEndpoints(ctx, a.output, follower, w)
	}
	services, err := follower.Once(ctx)
	switch {
	case err != nil:
		return err
	case f.file != "":
		return w.Once(services)
	case t != nil:
		text, err := renderEndpoints(a.output, t, services)
		a.print(string(text))
		return err
	}
	return printEndpoints(a.output, filterByPort(services, f.port))
}

// describeStreamError describes in a few words why the stream failed.
func describeStreamError(err error) string {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return p.Error()
	}
	return "no scheduler is reachable: " + unreachableReason(err)
}

// checkServices checks that the named jobs exist and are services, so that a mistyped name is reported immediately.
func checkServices(ctx context.Context, c *client.Client, jobs []string) error {
	named := slices.DeleteFunc(slices.Clone(jobs), api.IsJobPattern)
	if len(named) == 0 {
		_, err := c.Jobs(ctx, client.JobFilter{Limit: 1}) // checks that a scheduler is reachable
		return err
	}
	for _, name := range named {
		j, err := c.Job(ctx, name)
		if err != nil {
			return err
		}
		if j.Kind != api.KindService {
			return exit.Usagef("%s is a %s: only services have endpoints", name, j.Kind)
		}
	}
	return nil
}

// stderrLogger returns a function that prints messages with the time to stderr.
func stderrLogger(o *output) func(string) {
	var mu sync.Mutex
	return func(text string) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintln(o.Err, o.clock(o.now())+"  "+text)
	}
}

// watchEndpoints follows services until ctx ends, and updates files or prints changes.
func watchEndpoints(ctx context.Context, o *output, follower *endpoints.Follower, w *endpoints.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	updates := make(chan []render.Service)
	if w.File != "" { // files need only the newest state, however slowly they are written
		updates = make(chan []render.Service, 1)
	}
	var followErr error
	var wg sync.WaitGroup
	wg.Go(func() {
		defer stop()
		followErr = follower.Run(ctx, updates)
	})
	err := updateEndpoints(ctx, o, updates, w, follower.Port)
	stop()
	wg.Wait()
	return cmp.Or(followErr, err)
}

// updateEndpoints updates files, or prints changes, until ctx ends.
func updateEndpoints(
	ctx context.Context, o *output, updates <-chan []render.Service, w *endpoints.Writer, port string,
) error {
	if w.File != "" {
		w.Run(ctx, updates)
		return ctx.Err()
	}
	p := &endpointPrinter{output: o, template: w.Template, port: port, shown: map[string]string{}}
	for {
		select {
		case services := <-updates:
			if err := p.print(services); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

func printEndpoints(o *output, services []render.Service) error {
	all := []api.Endpoints{}
	t := o.table("JOB", "INSTANCE", "HOST", "PORTS", "DEPLOY", "TASK", "SINCE")
	empty := true
	for _, s := range services {
		all = append(all, api.Endpoints{Job: s.Job, Index: s.Index, Endpoints: s.Endpoints})
		for _, e := range s.Endpoints {
			empty = false
			since := o.ago(e.ReadyAt)
			if e.Unconfirmed {
				since += " (unconfirmed)"
			}
			t.Add(s.Job, fmt.Sprint(e.Instance), e.Host, formatPairs(e.Ports), fmt.Sprint(e.Deploy),
				e.Task, since)
		}
	}
	return o.show(all, func() {
		if empty {
			o.println("No instance is ready. `perigee explain JOB` shows why.")
			return
		}
		t.print()
	})
}

// filterByPort returns a copy of services with only the endpoints that have the named port. "" matches all endpoints.
func filterByPort(services []render.Service, port string) []render.Service {
	services = slices.Clone(services)
	for i := range services {
		services[i].Endpoints = render.FilterByPort(services[i].Endpoints, port)
	}
	return services
}

// endpointPrinter prints changes of endpoints to standard output.
type endpointPrinter struct {
	*output
	template *render.Template
	port     string            // the only one to print, "" for all
	shown    map[string]string // last printed state of each job, or of each endpoint
	last     string
	started  bool
}

func (p *endpointPrinter) print(services []render.Service) error {
	if p.template != nil {
		text, err := renderEndpoints(p.output, p.template, services)
		if err != nil || string(text) == p.last {
			return err
		}
		p.last = string(text)
		_, err = p.Out.Write(text)
		return err
	}
	services = filterByPort(services, p.port)
	switch {
	case p.isJSON():
		return p.printChangedJSON(services)
	case !p.started:
		p.started = true
		p.changes(services)
		return printEndpoints(p.output, services)
	}
	for _, line := range p.changes(services) {
		p.println(line)
	}
	return p.writeErr()
}

// printChangedJSON prints each changed job on one line.
func (p *endpointPrinter) printChangedJSON(services []render.Service) error {
	for _, s := range services {
		serving, err := json.Marshal(s.Endpoints)
		if err != nil {
			return err
		}
		if string(serving) == p.shown[s.Job] {
			continue
		}
		p.shown[s.Job] = string(serving)
		if err := p.printJSONLine(api.Endpoints{Job: s.Job, Index: s.Index, Endpoints: s.Endpoints}); err != nil {
			return err
		}
	}
	return nil
}

// changes returns a line for each endpoint that was added or removed.
func (p *endpointPrinter) changes(services []render.Service) []string {
	current := map[string]string{}
	var lines []string
	for _, s := range services {
		for _, e := range s.Endpoints {
			current[e.Task] = fmt.Sprintf("%s/%d on %s, %s, deploy %d, task %s",
				s.Job, e.Instance, e.Host, formatPairs(e.Ports), e.Deploy, e.Task)
			if p.shown[e.Task] == "" {
				lines = append(lines, p.clock(p.now())+"  "+p.paint(green, "+ ")+current[e.Task])
			}
		}
	}
	for _, task := range slices.Sorted(maps.Keys(p.shown)) {
		if current[task] == "" {
			lines = append(lines, p.clock(p.now())+"  "+p.paint(red, "- ")+p.shown[task])
		}
	}
	p.shown = current
	return lines
}

// renderEndpoints renders services with a template, and reports on stderr anything that had to be omitted.
func renderEndpoints(o *output, t *render.Template, services []render.Service) ([]byte, error) {
	text, omitted, err := t.Render(services)
	if omitted != "" {
		stderrLogger(o)(omitted)
	}
	return text, err
}

package endpoints

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

// Source provides services and their changes. Stream is one.
type Source interface {
	Changes(ctx context.Context, selection discovery.Selection) iter.Seq2[*discovery.Change, error]
}

// Follower keeps track of services, including those deployed later.
type Follower struct {
	Source Source
	// Selection selects the services. A job selected by its full name is included even while there is no
	// such service, since a load balancer may be configured for it.
	Selection discovery.Selection
	// Port limits the services to one port, unless it is "".
	Port string
	// Report reports problems. DescribeError formats an error for it.
	Report        func(string)
	DescribeError func(error) string
	// GetJob fetches a job that is missing from the stream. The *api.Problem that it returns explains why.
	GetJob func(ctx context.Context, job string) (*api.Job, error)
	// State holds removed services. They keep their ports, without instances.
	State *State

	outage      string // last reported reason why no scheduler is reachable; "" while connected
	index       uint64
	known       map[string]*discovery.Service
	absent      map[string]bool // jobs reported as missing
	portWarning string          // last reported result of missingPortWarning
}

// Minimum and maximum delay between attempts to connect.
const minReconnectDelay, maxReconnectDelay = 100 * time.Millisecond, 5 * time.Second

// Run sends all services, sorted by name, whenever one of them has changed. While no scheduler is reachable, it sends
// nothing. It returns when ctx ends, and with an error if the token is invalid or may not read a service, since retries
// would not help. If updates has a buffer, each update replaces one that is still waiting there.
func (f *Follower) Run(ctx context.Context, updates chan []render.Service) error {
	backoff := retry.Backoff{Min: minReconnectDelay, Max: maxReconnectDelay}
	for failures := 1; ; failures++ {
		received, err := f.follow(ctx, updates)
		switch {
		case ctx.Err() != nil:
			return nil
		case isAuthError(err):
			return err
		case received: // connections end, for example when a scheduler stops
			failures = 1
		case err != nil:
			f.reportOutage(err)
		}
		if retry.Sleep(ctx, backoff.Delay(failures)) != nil {
			return nil
		}
	}
}

// follow forwards the changes of one connection, and reports whether there were any.
func (f *Follower) follow(ctx context.Context, updates chan []render.Service) (received bool, err error) {
	for change, err := range f.Source.Changes(ctx, f.Selection) {
		if err == nil {
			err = f.apply(ctx, change)
		}
		if err != nil {
			return received, err
		}
		if f.known == nil {
			continue
		}
		received = true
		select {
		case <-updates: // outdated
		default:
		}
		select {
		case updates <- f.services():
		case <-ctx.Done():
			return received, nil
		}
	}
	return received, nil
}

// Once returns the services as they are now, by name.
func (f *Follower) Once(ctx context.Context) ([]render.Service, error) {
	for change, err := range f.Source.Changes(ctx, f.Selection) {
		if err == nil {
			err = f.apply(ctx, change)
		}
		if err != nil {
			return nil, err
		}
		if f.known != nil {
			break
		}
	}
	return f.services(), nil
}

// isAuthError reports whether the token is invalid, expired or lacks a permission.
func isAuthError(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && (p.Status == http.StatusUnauthorized || p.Type == "urn:perigee:forbidden")
}

// reportOutage reports why no scheduler is reachable, unless the reason is unchanged.
func (f *Follower) reportOutage(err error) {
	if reason := f.DescribeError(err); reason != f.outage {
		f.outage = reason
		f.Report(reason + "; keeping the last known endpoints")
	}
}

// apply applies a change. The first one holds all services.
func (f *Follower) apply(ctx context.Context, c *discovery.Change) error {
	if c.Whole {
		f.known = map[string]*discovery.Service{}
	}
	if f.known == nil {
		return nil
	}
	f.index = c.Index
	for i := range c.Services {
		f.known[c.Services[i].Job] = &c.Services[i]
	}
	for _, job := range c.Gone {
		delete(f.known, job)
	}
	if err := f.reportMissing(ctx); err != nil {
		return err
	}
	if f.outage != "" {
		f.outage = ""
		f.Report("reconnected to a scheduler")
	}
	f.State.recordServices(f.known, f.Selection)
	if warning := f.missingPortWarning(); warning != f.portWarning {
		f.portWarning = warning
		if warning != "" {
			f.Report(warning)
		}
	}
	return nil
}

// missingPortWarning returns a warning about services without the requested port, or "". A service selected by a
// pattern may lack it, unless all of them do.
func (f *Follower) missingPortWarning() string {
	if f.Port == "" || len(f.known) == 0 {
		return ""
	}
	var others []string
	found := false
	for _, job := range slices.Sorted(maps.Keys(f.known)) {
		ports := f.known[job].PortNames()
		switch {
		case slices.Contains(ports, f.Port):
			found = true
		case slices.Contains(f.Selection.Jobs, job):
			return fmt.Sprintf("%s has no port %s; its ports: %s",
				job, f.Port, cmp.Or(strings.Join(ports, ", "), "none"))
		}
		others = append(others, ports...)
	}
	if found {
		return ""
	}
	slices.Sort(others)
	return fmt.Sprintf("no service has a port %s; their ports: %s",
		f.Port, cmp.Or(strings.Join(slices.Compact(others), ", "), "none"))
}

// reportMissing reports once why services are missing. It returns an error if the reason is unknown:
// the services may have instances that the token may not read.
func (f *Follower) reportMissing(ctx context.Context) error {
	gone, absent := f.State.missing(f.known, f.Selection), map[string]bool{}
	for _, job := range slices.Concat(gone, f.namedJobs()) {
		if f.known[job] != nil || absent[job] {
			continue
		}
		absent[job] = true
		if f.absent[job] && !slices.Contains(gone, job) {
			continue
		}
		reason, err := f.missingReason(ctx, job)
		if err != nil {
			return err
		}
		if reason != "" {
			f.Report(reason)
		}
	}
	f.absent = absent
	return nil
}

// jobTimeout limits the request for a missing job.
const jobTimeout = 45 * time.Second

func (f *Follower) missingReason(ctx context.Context, job string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	j, err := f.GetJob(ctx, job)
	var p *api.Problem
	switch {
	case errors.As(err, &p) && p.Status == http.StatusNotFound:
		if _, ok := f.State.Services[job]; ok {
			return job + " is gone", nil
		}
		return "there is no service " + job + " yet", nil
	case err != nil:
		return "", err
	case j.Kind != api.KindService:
		return fmt.Sprintf("%s is a %s: only services have endpoints", job, j.Kind), nil
	case j.Spec != nil && !f.Selection.Matches(&discovery.Service{Job: job, Labels: j.Spec.Labels}):
		return fmt.Sprintf("%s does not have the label %s: it is left out",
			job, strings.Join(f.Selection.Labels, " and ")), nil
	}
	return "", nil // just deployed, or about to be removed
}

// namedJobs returns the jobs selected by their full names.
func (f *Follower) namedJobs() []string {
	return slices.DeleteFunc(slices.Clone(f.Selection.Jobs), api.IsJobPattern)
}

// services returns all services, including removed ones.
func (f *Follower) services() []render.Service {
	all := maps.Clone(f.known)
	for job, r := range f.State.Services {
		if all[job] == nil {
			all[job] = r.service(job)
		}
	}
	named := f.namedJobs()
	for _, job := range named {
		if all[job] == nil {
			all[job] = &discovery.Service{Job: job}
		}
	}
	services := make([]render.Service, 0, len(all))
	for _, job := range slices.Sorted(maps.Keys(all)) {
		svc, ports := *all[job], f.State.Services[job].Ports
		svc.Ports = slices.Concat(svc.Ports, slices.Collect(maps.Keys(ports)))
		s := render.NewService(&svc, f.Port, f.index)
		if len(s.Ports) == 0 && f.Port != "" && slices.Contains(named, job) {
			s.Ports = []render.Port{s.Port(f.Port)} // a router may be configured for it
		}
		for i := range s.Ports {
			s.Ports[i].RemovedAt = ports[s.Ports[i].Name]
		}
		services = append(services, s)
	}
	return services
}

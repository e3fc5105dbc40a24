package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/mesos"
)

const probeCheck = "probe"

// ProbeOptions configure the probes, which are ordinary jobs.
type ProbeOptions struct {
	Team    string        // owns the jobs
	Image   string        // has /bin/sh; without one, images are not tried
	Timeout time.Duration // of each probe, and again of its cleanup
}

// prober runs probes one at a time, so that a small agent has room for them.
type prober struct {
	*doctor
	client *client.Client
}

// checkProbes probes one agent of each configuration. That can take minutes, so it reports each result at once.
func (d *doctor) checkProbes(ctx context.Context) []Finding {
	if d.Probe == nil {
		return nil
	}
	if !d.schedulerRunning {
		return []Finding{failed("start the scheduler, and run this again", "probes need a scheduler on this machine")}
	}
	peer, err := d.peerClient()
	if err != nil {
		return []Finding{failed("correct api.tls.ca", "%v", err)}
	}
	defer peer.CloseIdleConnections()
	peer.Timeout = 0 // contexts bound all requests
	c, err := client.New(d.url, client.WithHTTPClient(peer), client.WithToken(d.token),
		client.WithActor(frameworkName), client.WithPatience(d.Probe.Timeout))
	if err != nil {
		return []Finding{failed("correct api.public_url", "%v", err)}
	}
	return (&prober{d, c}).probeCluster(ctx)
}

func (p *prober) probeCluster(ctx context.Context) []Finding {
	if len(p.support) == 0 {
		return []Finding{failed("check mesos.master, and the findings about masters and agents above",
			"no agent can be probed: the leading master did not respond, or lists no active agent")}
	}
	listing, cancel := context.WithTimeout(ctx, p.Probe.Timeout)
	defer cancel()
	var samples []sample
	err := poll(listing, func() (bool, error) { // a new leader knows no agents yet
		agents, err := p.client.Agents(listing)
		samples = sampleAgents(agents, p.support)
		return len(agents) > 0, err
	})
	if err != nil {
		return []Finding{failed(p.adviceFor(err, "see the scheduler's log"), "list the agents: %v", err)}
	}
	if len(samples) == 0 {
		return []Finding{failed("see `perigee agent list`", "no agent takes tasks without a dedication or a role")}
	}
	for _, s := range samples {
		if ctx.Err() == nil {
			p.probeAgent(ctx, s)
		}
	}
	if p.Probe.Image == "" {
		return []Finding{passed("images were not tried: name one that has /bin/sh with --probe-image")}
	}
	return nil
}

// sample is the agent that is probed for all with its configuration.
type sample struct {
	api.Agent
	support mesos.ImageSupport
	count   int
}

// sampleAgents chooses the agent with the most free memory of each configuration, among those that take its tasks.
func sampleAgents(agents []api.Agent, support []mesos.ImageSupport) (samples []sample) {
	byHost := map[string]mesos.ImageSupport{}
	for _, s := range support {
		byHost[s.Host] = s
	}
	slices.SortFunc(agents, func(a, b api.Agent) int {
		return cmp.Or(cmp.Compare(b.Total.Memory-b.Used.Memory, a.Total.Memory-a.Used.Memory),
			cmp.Compare(a.Host, b.Host))
	})
	for _, a := range agents {
		own, active := byHost[a.Host]
		if !active || a.Hold != nil || a.Barred != "" || isSetAside(&a) {
			continue
		}
		i := slices.IndexFunc(samples, func(s sample) bool { return s.support.Configuration == own.Configuration })
		if i < 0 {
			i, samples = len(samples), append(samples, sample{Agent: a, support: own})
		}
		samples[i].count++
	}
	return samples
}

// isSetAside reports whether an agent is dedicated, or has its CPUs or memory reserved for further roles.
func isSetAside(a *api.Agent) bool {
	open := a.Total
	for _, r := range a.Roles {
		open.CPUs -= r.Resources.CPUs
		open.Memory -= r.Resources.Memory
	}
	isReserved := len(a.Roles) > 0 && (open.CPUs < probeCPUs || open.Memory < probeMemory)
	return len(a.Dedications) > 0 || isReserved
}

// probeAgent runs all probes without an image, and on each containerizer that jobs would get there.
func (p *prober) probeAgent(ctx context.Context, s sample) {
	p.report(passed("%s stands for %s with its version and flags", s.Host, english.Count(s.count, "agent")))
	if !s.support.DockerOnly {
		p.probeContainerizer(ctx, s.Host, "")
	}
	if p.Probe.Image == "" {
		return
	}
	policy := daemon.PolicyOf(p.Config)
	runtime, tried := placement.Runtime{Containerizers: policy.EnabledContainerizers()}, false
	for _, c := range runtime.Containerizers {
		if s.support.Of(c).Run || slices.Contains(s.Containerizers, c) { // either query may have timed out
			p.probeContainerizer(ctx, s.Host, c)
			tried = true
		}
	}
	if !tried {
		p.report(failed("the agent "+s.support.WhyNot(runtime), "%s runs no images", s.Host))
	}
}

// probeContainerizer runs the probes in the image, or without one if c is "".
func (p *prober) probeContainerizer(ctx context.Context, host string, c api.Containerizer) {
	where := host + " without an image"
	if c != "" {
		where = fmt.Sprintf("%s in an image (%s)", host, c)
	}
	for i, probe := range p.probesFor(c) {
		job := p.newJob(host, c)
		err := p.runProbe(ctx, probe, job)
		switch {
		case i == 0 && statusOf(err)/100 == 4: // nothing has reached the agent
			probe.advice = "raise the team's quota with `perigee quota set`, or choose another --probe-team"
		case i == 0 && job.pending && errors.Is(err, context.DeadlineExceeded):
			probe.advice = "make room on the agent, and in the quota of --probe-team"
		}
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			p.report(passed("%s: %s works", where, probe.name))
		default:
			p.report(failed(p.adviceFor(err, probe.advice), "%s: %s fails: %v", where, probe.name, err))
			if i == 0 {
				return // the others would fail for the same reason
			}
		}
	}
}

// runProbe runs a probe and removes its job, even if ctx ends.
func (p *prober) runProbe(ctx context.Context, probe probe, job *probeJob) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	running, cancel := context.WithTimeout(ctx, p.Probe.Timeout)
	defer cancel()
	result := probe.run(running, job)
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), max(p.Probe.Timeout, time.Minute))
	defer cancel()
	if err := job.remove(cleanup); err != nil {
		p.report(warning("as an operator, run `perigee "+job.leftover+"`", "cannot clean up after a probe: %v", err))
	}
	return result
}

func (p *prober) report(f Finding) {
	f.Check = probeCheck
	p.Report(f)
}

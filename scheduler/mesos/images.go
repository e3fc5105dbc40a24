package mesos

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/agent"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const (
	// flagsTimeout bounds a query for an agent's flags.
	flagsTimeout = 3 * time.Second
	// maxFlagsQueries limits the number of concurrent queries.
	maxFlagsQueries = 64
	// minFlagsRetry is the delay before retrying an agent that did not respond. It doubles each time, up to
	// maxFlagsRetry.
	minFlagsRetry, maxFlagsRetry = time.Minute, time.Hour
	// maxFlagsSize limits the size of the response, which may include ACLs.
	maxFlagsSize = 8 << 20
)

// defaultSandbox is where a container with an image has its sandbox, unless the agent has another
// --sandbox_directory.
const defaultSandbox = "/mnt/mesos/sandbox"

// flagCache caches the flags of agents. Neither offers nor the master's list show which agents run container images, so
// each agent is queried once per registration.
type flagCache struct {
	mu     sync.Mutex
	agents map[string]*agentFlags // by agent ID
}

// agentFlags holds the relevant flags of an agent.
type agentFlags struct {
	registered          int64     // when the agent registered; it may have come back with other flags
	retryAt             time.Time // earliest retry after a failure
	failures            int
	images              placement.Images
	sandbox             string // path of the sandbox in containers with an image
	registrationTimeout string // how long an executor may take to register, and to pull its image
	workDir             string
	url, host           string
	configuration       string
	lacksCpuset         bool
}

func (s *flagCache) addressOf(agent string) (url, host string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.agents[agent]; f != nil {
		return f.url, f.host
	}
	return "", ""
}

// sandboxOf returns the path of the sandbox in an agent's containers with an image.
func (s *flagCache) sandboxOf(agent string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.agents[agent]; f != nil && f.sandbox != "" {
		return f.sandbox
	}
	return defaultSandbox
}

// workDirOf returns an agent's --work_dir, "" if it is unknown.
func (s *flagCache) workDirOf(agent string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.agents[agent]; f != nil {
		return f.workDir
	}
	return ""
}

// flagsQuery identifies an agent whose flags must be queried.
type flagsQuery struct{ id, url, host, version string }

// fill adds the cached image support to the master's list of agents, and returns the queries that are due.
func (s *flagCache) fill(listed []master.Response_GetAgents_Agent, agents []placement.Agent) (queries []flagsQuery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := make(map[string]*agentFlags, len(agents))
	for i := range agents {
		a := &agents[i]
		registered := max(listed[i].GetRegisteredTime().GetNanoseconds(),
			listed[i].GetReregisteredTime().GetNanoseconds())
		f := s.agents[a.ID]
		if f == nil || f.registered != registered {
			f = &agentFlags{registered: registered}
		}
		f.url, f.host = a.URL, a.Host
		known[a.ID] = f
		a.Images = f.images
		if a.Active && f.images == (placement.Images{}) && time.Now().After(f.retryAt) {
			queries = append(queries, flagsQuery{a.ID, a.URL, a.Host, listed[i].Version})
		}
	}
	s.agents = known
	return queries
}

// query queries agents for their flags concurrently, and passes each result to report.
func (s *flagCache) query(ctx context.Context, o *Options, queries []flagsQuery, report func(core.ImageSupport)) {
	client := &http.Client{Transport: o.Credentials.Transport(o.TLS), Timeout: flagsTimeout}
	defer client.CloseIdleConnections()
	var group errgroup.Group
	group.SetLimit(maxFlagsQueries)
	for _, q := range queries {
		group.Go(func() error {
			response, err := readFlags(ctx, client, q)
			if s.record(q.id, response) {
				report(core.ImageSupport{q.id: response.images})
			}
			return err
		})
	}
	if err := group.Wait(); err != nil && ctx.Err() == nil {
		o.Logger.Debug("cannot query all agents for container image support", "error", err)
	}
}

// record stores an agent's flags or schedules a retry. It reports whether it stored them.
func (s *flagCache) record(agent string, response agentFlags) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, ok := s.agents[agent], response.images != placement.Images{}
	switch {
	case f == nil: // it has left meanwhile
		return false
	case ok:
		f.images, f.sandbox, f.registrationTimeout = response.images, response.sandbox, response.registrationTimeout
		f.workDir, f.configuration = response.workDir, response.configuration
		f.lacksCpuset = response.lacksCpuset
	default:
		f.failures++
		f.retryAt = time.Now().Add(retry.Backoff{Min: minFlagsRetry, Max: maxFlagsRetry}.Delay(f.failures))
	}
	return ok
}

// queryFlagsLoop runs the flag queries that pollAgents produces, until ctx ends. An unresponsive agent delays neither
// the listing nor other agents.
func (s *session) queryFlagsLoop(ctx context.Context) error {
	for {
		select {
		case queries := <-s.flagQueries:
			s.driver.agentFlags.query(ctx, &s.driver.o, queries, func(result core.ImageSupport) {
				s.driver.outbox.put(result)
			})
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// readFlags sends GET_FLAGS to one agent.
func readFlags(ctx context.Context, client *http.Client, q flagsQuery) (f agentFlags, err error) {
	body, err := (&agent.Call{Type: agent.Call_GET_FLAGS}).Marshal()
	if err != nil {
		return f, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, q.url+"/api/v1", bytes.NewReader(body))
	if err != nil {
		return f, err
	}
	request.Host = q.host // its certificate may be for this name, while the URL has its address
	request.Header.Set("Content-Type", protobufType)
	request.Header.Set("Accept", protobufType)
	resp, err := client.Do(request)
	if err != nil {
		return f, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxFlagsSize))
	if err != nil {
		return f, err
	}
	if r := libprocess.ParseRejection(resp, string(text), "view_flags"); r != nil {
		f.images.Mesos.Lacks = "rejects GET_FLAGS, which says whether it runs container images: " + r.Error()
		f.images.Docker = f.images.Mesos
		return f, nil
	}
	if resp.StatusCode != http.StatusOK {
		return f, fmt.Errorf("it responded with %s", resp.Status)
	}
	var response agent.Response
	if err := response.Unmarshal(text); err != nil {
		return f, err
	}
	values := map[string]string{}
	for _, flag := range response.GetGetFlags().GetFlags() {
		values[flag.Name] = flag.GetValue()
	}
	f.images, f.workDir = imageSupport(values, q), values["work_dir"]
	f.configuration = configurationOf(values, q.version)
	f.lacksCpuset = lacksCpuset(values)
	f.sandbox, f.registrationTimeout = values["sandbox_directory"], values["executor_registration_timeout"]
	return f, nil
}

// ImageSupport describes whether an agent runs container images.
type ImageSupport struct {
	Host, Version string
	placement.Images
	// RegistrationTimeout is the agent's --executor_registration_timeout, in Mesos's format.
	RegistrationTimeout string
	// Configuration is equal for agents that run containers alike, as far as their flags show. It is "" if unknown.
	Configuration string
	// LacksCpuset means that a JVM in an image ignores the limits of Mesos's own containerizer.
	LacksCpuset bool
}

// ImageSupport queries the image support of all active agents of a master.
func (d *Driver) ImageSupport(ctx context.Context, address string) ([]ImageSupport, error) {
	response, err := d.operatorCall(ctx, address, master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	listed := response.GetGetAgents().GetAgents()
	agents := make([]placement.Agent, len(listed))
	for i := range listed {
		agents[i] = coreAgent(&listed[i], d.o.Framework)
		agents[i].URL = d.withAgentScheme(agents[i].URL)
	}
	d.agentFlags.query(ctx, &d.o, d.agentFlags.fill(listed, agents), func(core.ImageSupport) {})
	var all []ImageSupport
	for i, a := range agents {
		if a.Active {
			f := d.agentFlags.agents[a.ID]
			all = append(all, ImageSupport{
				a.Host, listed[i].Version, f.images, f.registrationTimeout, f.configuration, f.lacksCpuset,
			})
		}
	}
	return all, nil
}

package render

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// Service is a job as templates see it.
type Service struct {
	Job               string // team/stage/name
	Team, Stage, Name string
	Labels            map[string]string
	// Ports are the ports of the job's spec, sorted by name, including those without instances.
	Ports []Port
	// Endpoints are the serving instances, as of an index of the journal.
	Endpoints []api.Endpoint
	Index     uint64

	source *discovery.Service
}

// Port is one port of a job.
type Port struct {
	Name string
	Key  string // team/stage/name/port
	// Backend is its name in a load balancer: team_stage_name_port.
	Backend string
	Servers []Server // by instance, then task

	RemovedAt int64 // Unix time; 0 while the port exists
}

// Server is one instance's port.
type Server struct {
	Name     string // i3-yqly-000012: the instance and its task
	Host     string
	Port     uint32
	Address  string // HOST:PORT
	Instance int
	Task     string
	Deploy   uint32
}

// NewService arranges a service by its ports, or for one port alone unless port is "".
func NewService(svc *discovery.Service, port string, index uint64) Service {
	s := Service{Job: svc.Job, Labels: svc.Labels, Endpoints: svc.Endpoints(), Index: index, source: svc}
	s.Team, s.Stage, s.Name, _ = api.ParseJobKey(s.Job)
	for _, name := range svc.PortNames() {
		if port == "" || port == name {
			s.Ports = append(s.Ports, s.Port(name))
		}
	}
	return s
}

// Port returns a port, which the service need not have.
func (s *Service) Port(name string) Port {
	p := Port{Name: name, Key: s.Job + "/" + name, Backend: discovery.Backend(s.Job, name)}
	for _, e := range s.Endpoints {
		port, ok := e.Ports[name]
		if !ok {
			continue
		}
		p.Servers = append(p.Servers, Server{Name: fmt.Sprintf("i%d-%s", e.Instance, e.Task), Host: e.Host, Port: port,
			Address: address(e.Host, port), Instance: e.Instance, Task: e.Task, Deploy: e.Deploy})
	}
	return p
}

func address(host string, port uint32) string {
	return net.JoinHostPort(host, strconv.FormatUint(uint64(port), 10))
}

// FilterByPort returns the endpoints that have a port, without their other ports. For "" it returns all.
func FilterByPort(all []api.Endpoint, port string) []api.Endpoint {
	if port == "" {
		return all
	}
	filtered := []api.Endpoint{}
	for _, e := range all {
		if number, ok := e.Ports[port]; ok {
			e.Ports = map[string]uint32{port: number}
			filtered = append(filtered, e)
		}
	}
	return filtered
}

// ByPort returns one service for each port.
func (s *Service) ByPort() []Service {
	variants := make([]Service, len(s.Ports))
	for i, p := range s.Ports {
		variants[i] = *s
		variants[i].Ports = []Port{p}
		svc := *s.source
		svc.Ports, svc.Instances = []string{p.Name}, slices.Clone(svc.Instances)
		for j, instance := range svc.Instances {
			svc.Instances[j].Ports = nil
			if number, ok := instance.Ports[p.Name]; ok {
				svc.Instances[j].Ports = map[string]uint32{p.Name: number}
			}
		}
		variants[i].source = &svc
	}
	return variants
}

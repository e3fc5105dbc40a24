package api

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/api/strict"
)

// FileEndpoints says which endpoints a file lists, and in which format.
type FileEndpoints struct {
	// Service as `team/stage/name`. One of another team must have this job in its `dependents`.
	Service string `json:"service" otherwise:"job" mask:"none"`
	Port    string `json:"port" mask:"none"` // name of one of that service's ports
	// Built-in endpoint template: envoy, haproxy-map, haproxy-servers, nginx, prometheus or traefik.
	Template string `json:"template,omitempty" otherwise:"format" mask:"none"`
	// In place of `template`: the text for each endpoint, with `$(HOST)`, `$(PORT)`, `$(INSTANCE)` and `$(TASK)`. A
	// line break is added unless it ends with one.
	Line string `json:"line,omitempty" otherwise:"pattern,each" mask:"file"`
}

// Reload tells a running process that a file has changed. It has exactly one of its fields.
type Reload struct {
	// Signal for the main process: SIGHUP, SIGUSR1, SIGUSR2 or SIGWINCH. The program must handle it.
	Signal string `json:"signal,omitempty" alone:"true" mask:"none"`
	// A line for `/bin/sh`, which runs beside the main process. It may take a minute, and is retried until it succeeds.
	Command string `json:"command,omitempty" mask:"text"`
	// Like `command`, but without a shell: a program and its arguments.
	Args []string `json:"args,omitempty" mask:"text"`
}

const (
	maxEndpointFiles = 32
	maxEndpointLine  = 1024
	// MaxEndpointFile limits the content of a file with endpoints, in bytes.
	MaxEndpointFile = 4 << 20
)

// EndpointTemplates returns the names of the built-in endpoint templates, sorted.
func EndpointTemplates() []string {
	return []string{"envoy", "haproxy-map", "haproxy-servers", "nginx", "prometheus", "traefik"}
}

// EndpointFiles returns the paths of the files with endpoints, sorted.
func (s *Spec) EndpointFiles() (paths []string) {
	for path, f := range s.Files {
		if f.Endpoints != nil {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// endpointPlaceholders are the names that FileEndpoints.Line may have.
var endpointPlaceholders = []string{"HOST", "PORT", "INSTANCE", "TASK"}

// LineOf returns Line for an endpoint that has the port.
func (f *FileEndpoints) LineOf(e Endpoint) string {
	values := map[string]string{"HOST": e.Host, "PORT": strconv.Itoa(int(e.Ports[f.Port])),
		"INSTANCE": strconv.Itoa(e.Instance), "TASK": e.Task}
	return strings.TrimSuffix(FillTemplate(f.Line, values), "\n") + "\n"
}

// MayList reports whether a job may learn the endpoints of a job with a spec, which is nil if there is none.
func MayList(job string, service *Spec) bool {
	return service != nil && service.Kind == KindService && service.MayDepend(job)
}

// Problem returns why a file of a job can have no endpoints, or "". service is the spec of the job that it names, or
// nil. Of another team's service, it does not reveal whether that exists.
func (f *FileEndpoints) Problem(job string, service *Spec) string {
	isOwnTeams := JobKey(job).Team() == JobKey(f.Service).Team()
	switch {
	case !isOwnTeams && !MayList(job, service):
		return f.NotAdmitted(job)
	case service == nil:
		return "there is no service " + f.Service
	case service.Kind != KindService:
		return fmt.Sprintf("%s is a %s job, and only services have endpoints", f.Service, service.Kind)
	case slices.Contains(service.Ports, f.Port):
		return ""
	case len(service.Ports) == 0:
		return f.Service + " has no ports"
	}
	if similar := nearest.Name(f.Port, service.Ports); similar != "" {
		return fmt.Sprintf("%s has no port %s, but has %s", f.Service, f.Port, similar)
	}
	return fmt.Sprintf("%s has no port %s, only %s", f.Service, f.Port, strings.Join(service.Ports, ", "))
}

// NotAdmitted says that a job may not list the service, whether or not that exists.
func (f *FileEndpoints) NotAdmitted(job string) string {
	return fmt.Sprintf("there is no service %s whose endpoints %s may list: if it exists, its owners must add this "+
		"job to its field dependents", f.Service, job)
}

// EndpointProblems returns the result of Problem for each file that has one, with the file's path. specOf returns nil
// for a job that does not exist.
func (s *Spec) EndpointProblems(specOf func(job string) *Spec) (problems []string) {
	for _, path := range s.EndpointFiles() {
		f := s.Files[path].Endpoints
		if problem := f.Problem(s.Job, specOf(f.Service)); problem != "" {
			problems = append(problems, fmt.Sprintf("file %s lists no endpoints, since %s", path, problem))
		}
	}
	return problems
}

// nameFiles are mounted one by one in a container, so they cannot be replaced.
var nameFiles = []string{"/etc/hosts", "/etc/hostname", "/etc/resolv.conf"}

func (p *problems) checkFileEndpoints(at, path string, f ConfigFile) {
	e := f.Endpoints
	if e == nil {
		p.forbid(f.OnChange != nil, at+".on_change", "only a file with endpoints changes while its task runs")
		return
	}
	p.forbid(f.Content != "" || f.Base64 != "", at+".content",
		"the file has only the endpoints: put the rest into another file, which includes this one")
	p.forbid(f.Template, at+".template", "the format of the endpoints is in endpoints.template or endpoints.line")
	if slices.Contains(nameFiles, path) {
		p.add(at, path, "is a mount of the container, which cannot be replaced atomically: choose another path")
	}
	if _, _, _, err := ParseJobKey(e.Service); err != nil {
		p.add(at+".endpoints.service", e.Service, "%v", err)
	}
	if p.checkRequired(at+".endpoints.port", e.Port, maxEndpointLine) && !portName().MatchString(e.Port) {
		p.add(at+".endpoints.port", e.Port, "%q is not the name of a port: write one of the service's ports, "+
			"such as http", strict.Shorten(e.Port))
	}
	p.checkEnum(at+".endpoints.template", e.Template, EndpointTemplates()...)
	if (e.Template == "") == (e.Line == "") {
		p.add(at+".endpoints", nil, "needs either a template, such as nginx, or a line, such as $(HOST):$(PORT)")
	} else if e.Line != "" && p.checkText(at+".endpoints.line", e.Line, maxEndpointLine) {
		p.checkEndpointLine(at+".endpoints.line", e.Line)
	}
	if f.OnChange != nil {
		p.checkReload(at+".on_change", f.OnChange)
	}
}

func (p *problems) checkEndpointLine(at, line string) {
	const known = "$(HOST), $(PORT), $(INSTANCE) and $(TASK)"
	hasPlaceholder := false
	for name := range references(line) {
		isKnown := slices.Contains(endpointPlaceholders, name)
		looksLikePlaceholder := name == strings.ToUpper(name) || placeholder().MatchString("$("+name+")")
		if !isKnown && looksLikePlaceholder {
			p.add(at, name, "has $(%s), but an endpoint has only %s", strict.Shorten(name), known)
			return
		}
		hasPlaceholder = hasPlaceholder || isKnown
	}
	if !hasPlaceholder && !isMarked(line) { // checkMasks reports that
		p.add(at, nil, "has none of %s, so it is the same for all endpoints", known)
	}
}

func (p *problems) checkReload(at string, r *Reload) {
	hasCommand := r.Command != "" || r.Args != nil
	switch {
	case hasCommand == (r.Signal != ""):
		p.add(at, nil, "needs either a signal, such as SIGHUP, or a command")
	case hasCommand:
		p.checkCommandProbe(at, &CommandCheck{Command: r.Command, Args: r.Args})
	default:
		p.checkEnum(at+".signal", r.Signal, "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGWINCH")
	}
}

// withoutReloads returns files without their on_change, for a process other than the one that it is meant for.
func withoutReloads(files map[string]ConfigFile) map[string]ConfigFile {
	if files == nil {
		return nil
	}
	out := make(map[string]ConfigFile, len(files))
	for path, f := range files {
		f.OnChange = nil
		out[path] = f
	}
	return out
}

// EndpointFilesPath is the path at which executors follow the files with endpoints of their tasks. The response to an
// EndpointFilesRequest is a stream with an EndpointFileUpdate on each line: first one for each file, then one for each
// change. Empty lines are heartbeats.
const EndpointFilesPath = "/v1/executor/endpoints"

// EndpointFilesHeartbeat is the longest time without a line in that stream.
const EndpointFilesHeartbeat = 2 * time.Second

// EndpointFilesRequest is an executor's request for the files with endpoints of its task.
type EndpointFilesRequest struct {
	Task string `json:"task"`
	Key  string `json:"key"` // from EndpointFilesKey
}

// EndpointFileUpdate is the content of a file, or why the scheduler cannot make it.
type EndpointFileUpdate struct {
	Path    string `json:"path"`
	Content string `json:"content"`
	Problem string `json:"problem,omitempty"` // the file keeps its content
}

// EndpointFilesKey derives EndpointFilesRequest.Key from Definition.ExecKey, which must not cross the network.
func EndpointFilesKey(execKey string) string {
	return hex.EncodeToString(signatureOf(endpointFilesPurpose{}, execKey))
}

type endpointFilesPurpose struct{}

func (endpointFilesPurpose) signedText() string { return "endpoint files" }

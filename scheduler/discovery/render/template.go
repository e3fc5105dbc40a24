// Package render turns the endpoints of services into the text that a load balancer or another client reads. The
// command line and the scheduler share it, so both write the same files.
package render

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"text/template"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// Template renders services as text.
type Template struct {
	Port string // the only port that services have; "" for all
	*Hosts
	t *template.Template
}

// maxTemplateSize is the maximum size of a template, in bytes.
const maxTemplateSize = 1 << 20

// ReadTemplate returns a built-in template by name, or reads one from a file. It renders an example, so
// that mistakes show before the template is needed. With port, services have only that one.
func ReadTemplate(name, port string) (*Template, error) {
	text, ok := builtIn[name]
	if !ok {
		data, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s is neither a file nor a built-in template, which are %s: %w",
				name, strings.Join(api.EndpointTemplates(), ", "), err)
		}
		if err != nil {
			return nil, fmt.Errorf("read the template: %w", err)
		}
		if len(data) > maxTemplateSize {
			return nil, fmt.Errorf("%s is larger than a template may be, 1 MiB", name)
		}
		text = string(data)
	}
	return parse(name, text, port)
}

// BuiltIn is ReadTemplate for a name that must never be read as a path.
func BuiltIn(name, port string) (*Template, error) {
	text, ok := builtIn[name]
	if !ok {
		return nil, fmt.Errorf("there is no built-in template %q", name)
	}
	return parse(name, text, port)
}

func parse(name, text, port string) (*Template, error) {
	t := &Template{Port: port, Hosts: newHosts()}
	var err error
	t.t, err = template.New(name).Option("missingkey=zero").Funcs(functions).Funcs(t.functions(nil)).
		Parse(text)
	if err != nil {
		return nil, fmt.Errorf("the template is not valid: %w", err)
	}
	if err := t.validate(); err != nil {
		return nil, fmt.Errorf("the template is not valid: %w", err)
	}
	return t, nil
}

// validate renders an example, and returns errors that do not depend on the services, such as an unknown
// field. Errors of functions may depend on them.
func (t *Template) validate() error {
	port := cmp.Or(t.Port, "http")
	example := NewService(&discovery.Service{Job: "web/prod/shop", Ports: []string{port},
		Instances: []discovery.Instance{
			{
				Task:    "ab12-000001",
				Deploy:  1,
				Host:    "127.0.0.1",
				Ports:   map[string]uint32{port: 31000},
				ReadyAt: time.Unix(1, 0),
			},
		}}, t.Port, 1)
	offline := &Template{
		t:     t.t,
		Port:  t.Port,
		Hosts: &Hosts{Resolve: func(host string) (string, error) { return host, nil }, last: map[string]string{}},
	}
	_, _, err := offline.Render([]Service{example})
	if err != nil && strings.Contains(err.Error(), "error calling ") {
		return nil
	}
	return errors.Unwrap(err)
}

// Render renders services. omitted names the hosts whose instances are missing because their names do not resolve.
func (t *Template) Render(services []Service) (text []byte, omitted string, err error) {
	return t.RenderWith(services, t.LookupFor(services))
}

// RenderWith is like Render, with a lookup that covers the hosts of services.
func (t *Template) RenderWith(services []Service, lookup Lookup) (text []byte, omitted string, err error) {
	run, err := t.t.Clone()
	if err != nil {
		return nil, "", fmt.Errorf("render the template: %w", err)
	}
	r := &resolver{Hosts: t.Hosts, lookUpAll: lookup, names: hostNames(services)}
	run.Funcs(t.functions(r))
	var b bytes.Buffer
	if err := run.Execute(&b, struct{ Services []Service }{services}); err != nil {
		return nil, "", fmt.Errorf("render the template: %w", err)
	}
	return b.Bytes(), r.omittedWarning(), nil
}

// functions that depend on their arguments alone.
var functions = template.FuncMap{
	"json":     encode,
	"lower":    strings.ToLower,
	"upper":    strings.ToUpper,
	"replace":  func(from, to, text string) string { return strings.ReplaceAll(text, from, to) },
	"join":     func(separator string, parts []string) string { return strings.Join(parts, separator) },
	"onlyPort": onlyPort,
}

// functions returns the functions for one rendering.
func (t *Template) functions(r *resolver) template.FuncMap {
	return template.FuncMap{
		"ip":       r.address,
		"resolved": r.resolved,
		"prometheus": func(services []Service) (string, error) {
			text, err := discovery.Prometheus(sources(services), t.Port)
			return string(text), err
		},
		"traefik": func(services []Service) (string, error) {
			found, err := r.withAddresses(sources(services))
			if err != nil {
				return "", err
			}
			text, err := discovery.Traefik(found, t.Port)
			return string(text), err
		},
	}
}

func sources(services []Service) []*discovery.Service {
	all := make([]*discovery.Service, len(services))
	for i := range services {
		all[i] = services[i].source
	}
	return all
}

// onlyPort returns the one port that all services use, for formats that support only one. A removed port
// counts only while there is no other.
func onlyPort(services []Service) (*Port, error) {
	var only *Port
	for i := range services {
		for j := range services[i].Ports {
			p := &services[i].Ports[j]
			switch {
			case only == nil, only.RemovedAt != 0 && (p.RemovedAt == 0 || p.RemovedAt > only.RemovedAt):
				only = p
			case p.RemovedAt == 0:
				return nil, fmt.Errorf("this format has one port in a file, and there are %s and %s: "+
					"choose one with --port, or have a file for each with --file '%s'",
					only.Key, p.Key, "…/{team}_{stage}_{name}_{port}.json")
			}
		}
	}
	return only, nil
}

func encode(v any) (string, error) {
	text, err := json.Marshal(v)
	return string(text), err
}

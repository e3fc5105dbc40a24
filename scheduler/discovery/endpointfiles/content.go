package endpointfiles

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

// format makes the content of one kind of file. It is not safe for concurrent use.
type format struct {
	api.FileEndpoints
	job      string           // one of those that have the file
	template *render.Template // built on first use; it remembers the addresses of hosts
}

// content returns the file for a listing, which may be nil. isPartial means that it lacks instances whose hosts do not
// resolve.
func (f *format) content(l *directory.Listing) (text []byte, isPartial bool, err error) {
	service := &discovery.Service{Job: f.Service}
	if api.MayList(f.job, l.Spec()) {
		*service = *l.Service
	}
	service.Ports = []string{f.Port} // a router's configuration may refer to the port before it exists
	if f.Line != "" {
		text = f.lines(service)
	} else {
		text, isPartial, err = f.execute(service)
	}
	if len(text) > api.MaxEndpointFile {
		return nil, false, fmt.Errorf("the endpoints of %s take more than %s: choose a shorter format",
			f.Service, api.Bytes(api.MaxEndpointFile))
	}
	return text, isPartial, err
}

func (f *format) lines(service *discovery.Service) (text []byte) {
	for _, e := range service.Endpoints() {
		if _, hasPort := e.Ports[f.Port]; hasPort && len(text) <= api.MaxEndpointFile {
			text = append(text, f.LineOf(e)...)
		}
	}
	return text
}

func (f *format) execute(service *discovery.Service) (text []byte, isPartial bool, err error) {
	if f.template == nil {
		f.template, err = render.BuiltIn(f.Template, f.Port)
		if err != nil {
			return nil, false, err
		}
	}
	text, omitted, err := f.template.Render([]render.Service{render.NewService(service, f.Port, 0)})
	return text, omitted != "", err
}

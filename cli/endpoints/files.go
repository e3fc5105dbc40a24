package endpoints

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var placeholder = lazyregexp.New(`\{[^{}]*\}`)

// CheckFile validates the placeholders in the name of a Writer's file.
func CheckFile(name string) error {
	for _, p := range placeholder().FindAllString(name, -1) {
		if !slices.Contains([]string{"{team}", "{stage}", "{name}", "{port}"}, p) {
			return fmt.Errorf("%s has %s: there are {team}, {stage}, {name} and {port}", name, p)
		}
	}
	return nil
}

// files returns the files to write, with the services of each.
func (w *Writer) files() map[string][]Service {
	if !placeholder().MatchString(w.File) {
		return map[string][]Service{w.File: w.services}
	}
	files := map[string][]Service{}
	for _, s := range w.services {
		variants := []Service{s}
		if strings.Contains(w.File, "{port}") {
			variants = s.byPort()
		}
		for _, variant := range variants {
			port := ""
			if len(variant.Ports) > 0 {
				port = variant.Ports[0].Name
			}
			file := strings.NewReplacer("{team}", s.Team, "{stage}", s.Stage, "{name}", s.Name, "{port}",
				port).Replace(w.File)
			files[file] = append(files[file], variant)
		}
	}
	return files
}

// byPort returns one service for each port.
func (s *Service) byPort() []Service {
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

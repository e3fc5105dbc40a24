package endpoints

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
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
func (w *Writer) files() map[string][]render.Service {
	if !placeholder().MatchString(w.File) {
		return map[string][]render.Service{w.File: w.services}
	}
	files := map[string][]render.Service{}
	for _, s := range w.services {
		variants := []render.Service{s}
		if strings.Contains(w.File, "{port}") {
			variants = s.ByPort()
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

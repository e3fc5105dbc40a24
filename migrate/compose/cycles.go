package compose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// toProject is loader.ModelToProject with a check for cycles that takes linear time. compose-go follows every path,
// which takes minutes if forty services each depend on the two before. So it gets to see only the dependencies on
// services that are missing.
func toProject(model map[string]any, options *loader.Options, details types.ConfigDetails) (*types.Project, error) {
	unchecked := *options
	unchecked.SkipConsistencyCheck = true
	whole, err := loader.ModelToProject(object(deepCopy(model)), &unchecked, details)
	if err != nil {
		return nil, err
	}
	if cycle := findCycle(whole.Services); cycle != nil {
		return nil, fmt.Errorf("dependency cycle detected: %s", strings.Join(cycle, " -> "))
	}
	for _, service := range object(model["services"]) {
		maps.DeleteFunc(object(object(service)["depends_on"]), func(name string, _ any) bool {
			_, exists := whole.Services[name]
			return exists
		})
	}
	checked, err := loader.ModelToProject(model, options, details)
	if err != nil {
		return nil, err
	}
	for name, service := range checked.Services {
		service.DependsOn = whole.Services[name].DependsOn
		checked.Services[name] = service
	}
	return checked, nil
}

// findCycle returns services that each depend on the next, and whose last is the first; nil if there are none.
func findCycle(services types.Services) []string {
	isDone, position := map[string]bool{}, map[string]int{}
	var visit func(path, names []string) []string
	visit = func(path, names []string) []string {
		for _, name := range names {
			if isDone[name] {
				continue
			}
			if at, isOnPath := position[name]; isOnPath {
				return append(path[at:], name)
			}
			position[name] = len(path)
			if cycle := visit(append(path, name), slices.Sorted(maps.Keys(services[name].DependsOn))); cycle != nil {
				return cycle
			}
			isDone[name] = true
		}
		return nil
	}
	return visit(nil, slices.Sorted(maps.Keys(services)))
}

func deepCopy(value any) any {
	switch v := value.(type) {
	case map[string]any:
		fields := maps.Clone(v)
		for name, field := range v {
			fields[name] = deepCopy(field)
		}
		return fields
	case []any:
		items := slices.Clone(v)
		for i, item := range v {
			items[i] = deepCopy(item)
		}
		return items
	}
	return value
}

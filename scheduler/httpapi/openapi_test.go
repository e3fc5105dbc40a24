package httpapi_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// openAPISubset is the part of the API's description that these tests read.
type openAPISubset struct {
	Paths      map[string]map[string]declaredOperation
	Components struct{ Schemas map[string]schema }
}

type declaredOperation struct {
	OperationID string
	Parameters  []struct{ Name, Description string }
	Responses   map[string]any
}

type schema struct {
	Description string
	Properties  map[string]schema
	Enum        []any
}

// The description needs no other documentation: everything in it has an explanation.
func TestOpenAPI_DescribesEverything(t *testing.T) { bubble.Run(t, testOpenAPI_DescribesEverything) }
func testOpenAPI_DescribesEverything(t *testing.T) {
	var d openAPISubset
	require.NoError(t, json.Unmarshal([]byte(begin(t).do("GET", "/openapi.json", "").body), &d))
	var silent []string
	for path, methods := range d.Paths {
		for method, op := range methods {
			for _, p := range op.Parameters {
				if p.Description == "" {
					silent = append(silent, method+" "+path+" "+p.Name)
				}
			}
		}
	}
	for name, s := range d.Components.Schemas {
		if s.Description == "" {
			silent = append(silent, name)
		}
		for field, f := range s.Properties {
			if f.Description == "" {
				silent = append(silent, name+"."+field)
			}
		}
	}
	slices.Sort(silent)
	require.Empty(t, silent, "fields are described by their comments in package api, parameters by their doc tags")
	require.Greater(t, len(d.Components.Schemas), 80)

	overlap := d.Components.Schemas["Schedule"].Properties["overlap"]
	require.Equal(t, []any{"forbid", "replace", "allow", "queue"}, overlap.Enum)
	require.Contains(t, overlap.Description, "- `queue`: the new run waits")
}

// routes holds the operations of the description, those with the fewest placeholders first.
var routes struct {
	sync.Once
	list []route
}

type route struct {
	operation
	pattern *regexp.Regexp
	declaredOperation
}

var placeholder = regexp.MustCompile(`\{[a-z]+\}`)

// routes returns the operations of the description. It is the same in every world, and takes long to build.
func (w *world) routes() []route {
	routes.Do(func() {
		resp, err := http.Get(begin(w.TB).url + "/openapi.json") // w would count it against its rate limits
		require.NoError(w, err)
		defer resp.Body.Close()
		var d openAPISubset
		require.NoError(w, json.NewDecoder(resp.Body).Decode(&d))
		paths := slices.SortedFunc(maps.Keys(d.Paths), func(a, b string) int {
			return strings.Count(a, "{") - strings.Count(b, "{")
		})
		for _, path := range paths {
			pattern := regexp.MustCompile("^" + placeholder.ReplaceAllString(path, "[^/]+") + "$")
			for method, op := range d.Paths[path] {
				routes.list = append(routes.list, route{operation{op.OperationID, method, path}, pattern, op})
			}
		}
	})
	return routes.list
}

// requireDeclared requires that the OpenAPI document declares a response's status for its operation. It checks every
// response in these tests.
func (w *world) requireDeclared(method, path string, status int) {
	w.Helper()
	path, _, _ = strings.Cut(path, "?")
	for _, r := range w.routes() {
		if strings.EqualFold(r.method, method) && r.pattern.MatchString(path) {
			require.Contains(w, r.Responses, strconv.Itoa(status),
				"%s %s answered a status that its description does not declare: see openapi_describe.go", method, path)
			return
		}
	}
}

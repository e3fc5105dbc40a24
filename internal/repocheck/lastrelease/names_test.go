package lastrelease

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/docs"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	leases "github.com/perigee-sched/perigee/scheduler/store/lease/memory"
)

// A release promises no hidden command or flag, but one that was hidden since still works.
const (
	withHidden    = true
	withoutHidden = false
)

// publicNames returns the names that users' programs depend on, sorted.
func publicNames(t *testing.T, hidden bool) []string {
	names := slices.Concat(apiNames(t), jobFileNames(t), slices.Collect(maps.Keys(api.EventTypes())),
		commandLineNames(t, hidden), settingNames(reflect.TypeFor[config.Server](), ""), metricNames(t))
	slices.Sort(names)
	return slices.Compact(names)
}

// schema is the part of a JSON schema that names fields.
type schema struct {
	Properties map[string]json.RawMessage
	AnyOf      []schema
}

// fieldNames returns TYPE and TYPE.FIELD for the types that have fields.
func fieldNames(types map[string]schema) (names []string) {
	for name, s := range types {
		for _, alternative := range append(s.AnyOf, s) {
			for field := range alternative.Properties {
				names = append(names, name, name+"."+field)
			}
		}
	}
	return names
}

// apiNames returns "METHOD PATH", "METHOD PATH?PARAMETER", and the fields of requests, responses and events.
func apiNames(t *testing.T) []string {
	server, err := httpapi.New(httpapi.Options{Scheduler: engine.New(engine.Options{
		Journal: new(memory.Storage).Open(), Lease: new(leases.Election).Open("http://127.0.0.1:1")})})
	require.NoError(t, err)
	resp := httptest.NewRecorder()
	server.Handler().ServeHTTP(resp, httptest.NewRequest(http.MethodGet, "http://127.0.0.1/openapi.json", nil))
	require.Equal(t, http.StatusOK, resp.Code)
	var description struct {
		Paths      map[string]map[string]struct{ Parameters []struct{ Name, In string } }
		Components struct{ Schemas map[string]schema }
	}
	require.NoError(t, json.Unmarshal(resp.Body.Bytes(), &description))

	names := fieldNames(description.Components.Schemas)
	for path, operations := range description.Paths {
		for method, operation := range operations {
			route := strings.ToUpper(method) + " " + path
			names = append(names, route)
			for _, parameter := range operation.Parameters {
				if parameter.In == "query" {
					names = append(names, route+"?"+parameter.Name)
				}
			}
		}
	}
	return names
}

// jobFileNames returns the fields of job files, as JobFile.FIELD, and those of their sections, as JobFile.TYPE.FIELD.
func jobFileNames(t *testing.T) []string {
	var file struct {
		schema
		Sections map[string]schema `json:"$defs"`
	}
	require.NoError(t, json.Unmarshal([]byte(docs.JobFileSchema), &file))
	types := map[string]schema{"JobFile": file.schema}
	for name, section := range file.Sections {
		if !strings.HasSuffix(name, "Layer") { // these repeat the fields of a file
			types["JobFile."+name] = section
		}
	}
	return fieldNames(types)
}

// commandLineNames returns all commands, alone and with each of their flags. It omits the flags of settings.
func commandLineNames(t *testing.T, hidden bool) (names []string) {
	settings := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.AddServerFlags(settings)
	probe := &cobra.Command{Use: "list-commands", RunE: func(c *cobra.Command, _ []string) error {
		perigee := c.Root()
		perigee.RemoveCommand(c)
		names = commandNames(perigee, hidden)
		return nil
	}}
	streams := cli.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard}
	require.Zero(t, cli.Run(t.Context(), []string{probe.Name()}, streams, probe, devcluster.Command()))
	return slices.DeleteFunc(names, func(name string) bool {
		_, flag, _ := strings.Cut(name, " --")
		return strings.Contains(flag, "-") && settings.Lookup(flag) != nil
	})
}

func commandNames(c *cobra.Command, hidden bool) []string {
	if c.Hidden && !hidden {
		return nil
	}
	path := c.CommandPath()
	names := []string{path}
	c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden && !hidden || f.Name == "help" {
			return
		}
		names = append(names, path+" --"+f.Name)
		if f.Shorthand != "" {
			names = append(names, path+" -"+f.Shorthand)
		}
	})
	for _, sub := range c.Commands() {
		names = append(names, commandNames(sub, hidden)...)
	}
	return names
}

// settingNames returns the YAML paths of a struct's fields, including nested ones.
func settingNames(t reflect.Type, prefix string) (names []string) {
	for f := range t.Fields() {
		name := prefix + f.Tag.Get("yaml")
		if f.Type.Kind() == reflect.Struct {
			names = append(names, settingNames(f.Type, name+".")...)
		} else {
			names = append(names, name)
		}
	}
	return names
}

var metricRow = regexp.MustCompile("(?m)^\\| `(perigee_\\w+)` \\| \\w+ \\|([^|]*)\\|")

// metricNames returns METRIC and METRIC{LABEL}, from the reference that is generated from their declarations.
func metricNames(t *testing.T) (names []string) {
	page, err := os.ReadFile(root + "/docs/reference/metrics.md")
	require.NoError(t, err)
	for _, row := range metricRow.FindAllStringSubmatch(string(page), -1) {
		names = append(names, row[1])
		for _, label := range codeSpan.FindAllStringSubmatch(row[2], -1) {
			names = append(names, row[1]+"{"+label[1]+"}")
		}
	}
	return names
}

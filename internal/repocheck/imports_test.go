package repocheck

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// In these tables, a directory includes everything below it. The rules do not apply to test files.

// mayImport lists what each directory may import, besides itself, api and internal. Every entry that contains a package
// applies to it.
var mayImport = map[string][]string{
	"api":        {},
	"config":     {},
	"ui":         {"docs"},
	"devcluster": {},
	"executor":   {},
	"migrate":    {"config"},

	"scheduler/record": {"scheduler/core"}, // for migrate: see checkImport
	"scheduler/core":   {"scheduler/record"},
	"scheduler/engine": {"scheduler/record", "scheduler/core", "scheduler/store/journal", "scheduler/store/lease"},
	"scheduler/mesos":  {"scheduler/core", "scheduler/store/zookeeper"},
	"scheduler/auth":   {"scheduler/record"},
	"scheduler/tasks":  {"scheduler/record"},

	"scheduler/exposure":  {"config", "scheduler/record"},
	"scheduler/freshness": {"scheduler/store/lease"},
	"scheduler/autoscale": aboveEngine("scheduler/discovery/directory", "scheduler/tasks/usage"),
	"scheduler/events":    aboveEngine(),
	"scheduler/discovery": aboveEngine("scheduler/store/zookeeper"),
	"scheduler/query": aboveEngine("scheduler/discovery/directory", "scheduler/tasks/usage/rollup",
		"scheduler/auth/identity", "scheduler/verify/sources"),
	"scheduler/problemscan": aboveEngine("scheduler/query/attention", "scheduler/store/lease"),
	"scheduler/tokenuse":    aboveEngine(),
	"scheduler/verify":      aboveEngine("scheduler/discovery/directory", "config"),
	"scheduler/store": aboveEngine("scheduler/mesos", "config", "scheduler/tasks/usage/rollup",
		"scheduler/exposure"),
	"scheduler/frontends": aboveEngine("scheduler/verify/resolve", "config", "migrate", "executor/process",
		"scheduler/discovery", "scheduler/freshness"),
	"scheduler/httpapi": aboveEngine("scheduler/auth/secrets", "scheduler/discovery", "scheduler/events/cloudevent",
		"scheduler/query", "scheduler/store/backup", "scheduler/store/lease", "scheduler/tasks", "scheduler/verify",
		"scheduler/auth/identity", "scheduler/freshness", "scheduler/tokenuse", "scheduler/store/historyfilter"),

	// These are stricter than the directory that contains them.
	"scheduler/autoscale/policy": {},
	"scheduler/query/search":     {"scheduler/discovery/directory", "scheduler/engine", "scheduler/record"},
	"scheduler/tasks/outputs":    {"scheduler/record"},
	"scheduler/tasks/taskexec":   {"scheduler/record"},
	"scheduler/tasks/tasklog":    {"scheduler/record"},
	"scheduler/verify/registry":  {},

	"scheduler/discovery/directory": {
		"scheduler/discovery", "scheduler/engine", "scheduler/record", "scheduler/core/service",
	},
}

func aboveEngine(others ...string) []string {
	return append(others, "scheduler/record", "scheduler/core", "scheduler/engine")
}

// importedOnlyBy restricts the importers of implementations. Other packages declare the interface that they need.
var importedOnlyBy = []struct{ targets, importers []string }{
	{[]string{"scheduler/httpapi"}, []string{"scheduler/daemon", "packaging/site"}},
	{[]string{"scheduler/engine"}, []string{
		"cli", "scheduler/daemon", "scheduler/httpapi", "scheduler/discovery/directory", "scheduler/query/search",
		"scheduler/store/history", "scheduler/events/eventlog", "scheduler/events/webhook", "scheduler/events/firehose",
		"scheduler/frontends/repository", "scheduler/frontends/marathon", "scheduler/verify/resolve",
		"scheduler/autoscale", "scheduler/verify/sources", "scheduler/query/attention", "scheduler/problemscan",
		"scheduler/tokenuse", "scheduler/query/unixusers", "scheduler/discovery/endpointfiles",
	}},
	{[]string{"devcluster"}, []string{".", "cli", "scheduler/sim", "e2e", "packaging"}},
	{
		[]string{
			"scheduler/mesos", "scheduler/verify/gate", "scheduler/store/history", "scheduler/events/webhook",
			"scheduler/auth/oidc",
		},
		// The simulation uses the driver's messages, and a restore queries Mesos for its tasks.
		[]string{"scheduler/daemon", "cli", "scheduler/sim", "scheduler/store/restore"},
	},
}

// withinCore lists the only imports of core's packages by its subpackages.
var withinCore = map[string][]string{
	"scheduler/core/admit":     {"scheduler/core/flow", "scheduler/core/interval", "scheduler/core/placement"},
	"scheduler/core/group":     {"scheduler/core/steps"},
	"scheduler/core/instance":  {"scheduler/core/reconcile"},
	"scheduler/core/placement": {"scheduler/core/dedication"},
	"scheduler/core/reconcile": {"scheduler/core/disruption"},
	"scheduler/core/rollout":   {"scheduler/core/service", "scheduler/core/steps"},
	"scheduler/core/service":   {"scheduler/core/instance", "scheduler/core/reconcile"},
	"scheduler/core/rerun":     {"scheduler/core", "scheduler/core/flow"},
}

// checkImport returns an error if the package in from must not import the one in to.
func checkImport(from, to string) error {
	hasRule := false
	for dir, allowed := range mayImport {
		if !within(from, dir) {
			continue
		}
		hasRule = true
		if !within(to, dir, "api", "internal") && !within(to, allowed...) {
			return fmt.Errorf("%s may import only api, internal and %v", dir, allowed)
		}
	}
	for _, rule := range importedOnlyBy {
		for _, target := range rule.targets {
			if within(to, target) && !within(from, target) && !within(from, rule.importers...) {
				return fmt.Errorf("only %v may import %s", rule.importers, target)
			}
		}
	}
	isBackend := within(path.Dir(to), "scheduler/store/journal", "scheduler/store/lease")
	switch {
	case !hasRule && within(from, "scheduler") && !within(from, "scheduler/daemon", "scheduler/sim"):
		return errors.New("a new directory of the scheduler needs an entry in mayImport")
	case within(from, "scheduler/core", "scheduler/record") && within(to, "internal") &&
		!within(to, "internal/cut", "internal/english", "internal/ping", "internal/s3uri"):
		return errors.New("core may import only pure packages")
	case within(path.Dir(from), "scheduler/core") && within(to, "scheduler/core") &&
		!slices.Contains(withinCore[from], to):
		return errors.New("core's subpackages import neither core nor each other")
	case within(from, "scheduler/record") && within(to, "scheduler/core") &&
		(from != "scheduler/record/migrate" || to == "scheduler/core"):
		return errors.New("only the migrations may import core's subpackages, and not core itself")
	case within(from, "scheduler/core") && to == "scheduler/record/migrate":
		return errors.New("core sees only today's records")
	case from == "scheduler/discovery" && within(to, "scheduler"):
		return errors.New("the command line shares package discovery, so it must not depend on the scheduler")
	case within(from, "devcluster") && within(to, "api"):
		return errors.New("devcluster simulates Mesos, which knows nothing of Perigee")
	case isBackend && !within(from, "scheduler/store/storage", "scheduler/sim", "cli/doctor"):
		return errors.New("only package storage selects a backend")
	}
	return nil
}

func TestImports(t *testing.T) {
	for dir, pkg := range sources(t) {
		for _, name := range pkg.imports {
			if to, ok := strings.CutPrefix(name, module); ok {
				assert.NoError(t, checkImport(dir, to), "%s imports %s", dir, to)
			}
		}
	}
}

func TestImports_CoverNewPackages(t *testing.T) {
	for from, to := range map[string]string{
		"api/new":              "scheduler/record",
		"devcluster/new":       "api",
		"scheduler/core/other": "scheduler/core/flow",
		"scheduler/query/new":  "scheduler/engine",
		"scheduler/record/new": "scheduler/core/flow",
		"scheduler/core":       "scheduler/record/migrate",
		"scheduler/new":        "api",
		"scheduler/core/new":   "internal/retry",
		"scheduler/engine/new": "scheduler/store/journal/new",
		"scheduler/events/new": "scheduler/tasks/outputs",
		"scheduler/store/new":  "scheduler/mesos",
	} {
		assert.Error(t, checkImport(from, to), "%s imports %s", from, to)
	}
}

package sim

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// notScheduling lists the fields of api.Spec that simulations need not set, by the reason. Any other field needs a
// trait.
var notScheduling = map[string]string{
	"only the executor or the container acts on it": `Artifacts Files Setup Args User Env EnvTemplates ExtraHosts
		ReadOnlyRoot ShmSize Ulimits Logs Outputs Stop.HTTP Stop.Signal Volumes.Host Volumes.ReadOnly Secrets.File
		Secrets.Mode Identity.Audience Identity.Audiences Identity.AWSRole PortMappings.Container PortMappings.Protocol
		Health.HTTP Health.Command Health.Interval Health.Timeout Health.Failures Sidecars.Args Sidecars.Health
		Health.GRPC Ready.HTTP Ready.GRPC Ready.Command Ready.Interval Ready.Timeout Ready.Failures
		Sidecars.OnExit Sidecars.Retries Sidecars.Restart After.Args After.Timeout After.Retries
		Entrypoint Workdir Init Hostname DNS DropCapabilities Volumes.SameAs Secrets.Owner Sidecars.Entrypoint
		After.Entrypoint PortMappings.Private`,
	"only the plan of a rerun reads it, which the oracle tests": `AfterCleanup`,
	"no simulated sidecar crashes":                              `Update.IgnoreSidecars`,
	"only the autoscaler reads it":                              `Autoscale.CPU Autoscale.ScaleDownDelay`,
	"admission turns it into a command":                         `Health.Image Ready.Image`,
	"admission allows or rejects it, and then only the container has it": `Capabilities Devices Privileged
		NetworkName`,
	"core only stores it, or passes it on": `Labels Metrics Announce.Port Balancer.Service Balancer.Port Balancer.Domains
		Balancer.Paths Balancer.Template Balancer.UpstreamGroup Balancer.Options Update.Steps.Name
		Parameters.Description Tasks.Parameters.Value`,
	"it only makes input invalid": `Parameters.Type Parameters.Values Sidecars.Resources.Max
		After.Resources.Max Update.Before.Resources.Max`,
	"it is the spec of a batch job, whose fields are checked as such": `Tasks.Spec Update.Before.Entrypoint
		Update.Before.Args Update.Before.Env Update.Before.Secrets Update.Before.Sidecars Update.Before.Resources.Disk
		Update.Before.Resources.GPUs`,
}

// requireAllGenerated fails if simulations have left out a scheduling field, an operation, or a pair of features.
func requireAllGenerated(t *testing.T, g generated) {
	exempt := map[string]bool{}
	for _, names := range notScheduling {
		for _, name := range strings.Fields(names) {
			exempt[name] = true
		}
	}
	var missing []string
	for _, name := range schedulingFields("", reflect.TypeFor[api.Spec](), exempt) {
		if !g.fields[name] {
			missing = append(missing, "the field "+name+": add a trait, or list it in notScheduling")
		}
	}
	require.Empty(t, exempt, "notScheduling lists fields that do not exist")
	for _, name := range operationsOfCore(t) {
		if !g.operations[name] {
			missing = append(missing, "the operation "+name+": add it to requestKinds")
		}
	}
	for _, line := range append(missing, missingPairs(g)...) {
		t.Error("never generated: " + line)
	}
}

// schedulingFields lists the fields of a type at any depth. It leaves out those in exempt, and deletes them there.
func schedulingFields(prefix string, typ reflect.Type, exempt map[string]bool) (names []string) {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, typ.Kind()) {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct {
		return nil
	}
	for field := range typ.Fields() {
		name := prefix + field.Name
		if field.IsExported() && !exempt[name] {
			names = append(append(names, name), schedulingFields(name+".", field.Type, exempt)...)
		}
		delete(exempt, name)
	}
	return names
}

// operationsOfCore returns the types that declare a method of core.Op. Reflection cannot list them.
func operationsOfCore(t *testing.T) (names []string) {
	files, err := filepath.Glob("../core/*.go")
	require.NoError(t, err)
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || f.Recv == nil {
				continue
			}
			_, isOfOp := reflect.TypeFor[core.Op]().MethodByName(f.Name.Name)
			if receiver, ok := f.Recv.List[0].Type.(*ast.Ident); ok && isOfOp && receiver.IsExported() {
				names = append(names, receiver.Name)
			}
		}
	}
	require.Contains(t, names, "PutJob")
	slices.Sort(names)
	return slices.Compact(names)
}

func missingPairs(g generated) (missing []string) {
	all := allFeatures()
	for i, a := range all {
		for _, b := range all[i:] {
			if !g.seedPairs[[2]Feature{a, b}] {
				missing = append(missing, fmt.Sprintf("a seed with %s and %s", a, b))
			}
		}
	}
	for i, a := range traits {
		for _, b := range traits[i:] {
			if !g.specPairs[[2]Feature{a.feature, b.feature}] && areCompatible(a, b) {
				missing = append(missing, fmt.Sprintf("a spec with %s and %s", a.feature, b.feature))
			}
		}
	}
	return missing
}

// areCompatible reports whether a valid spec can have two traits.
func areCompatible(a, b trait) bool {
	w := newWorld(Options{})
	for range 50 {
		spec := w.plainSpec("team/prod/job", pick(w, api.KindService, api.KindCron, api.KindBatch))
		if a.apply(w, spec) && b.apply(w, spec) {
			return true
		}
	}
	return false
}

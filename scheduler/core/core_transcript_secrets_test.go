package core

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// secret sets fields of a secret, or removes it.
func (w *world) secret(args []string) {
	verb, name, force := args[0], args[1], slices.Contains(args, "force")
	if verb == "remove" {
		w.request(RemoveSecret{Name: name, Force: force})
		return
	}
	op := SetSecret{
		Name: name, After: w.core.secretByName[name].GetLast(), Set: map[string]*record.Sealed{}, Force: force,
	}
	for _, field := range args[2:] {
		switch gone, unset := strings.CutPrefix(field, "-"); {
		case field == "force":
		case unset:
			op.Unset = append(op.Unset, gone)
		default:
			op.Set[field] = &record.Sealed{Key: "k1", Value: fmt.Append(nil, name, field, op.After+1)}
		}
	}
	w.request(op)
}

// printSecrets prints the secrets that each live task of a job would get now.
func (w *world) printSecrets(job string) {
	for _, id := range slices.Sorted(maps.Keys(w.core.taskByID)) {
		t := w.core.taskByID[id]
		if t.rec.Job != job || !t.live() {
			continue
		}
		uses, missing := SecretFinder(w.core.secrets.find).Resolve(t.class.spec, t.class.deploy.rec.Secrets)
		for _, name := range slices.Sorted(maps.Keys(uses)) {
			w.printf("%s of deploy %d gets %s: version %d of %s",
				id, t.rec.Deploy, name, uses[name].Version, uses[name].Name)
			if w.records[uses[name].Key()] == nil {
				w.t.Fatalf("the journal has no %s", uses[name].Key())
			}
		}
		for _, m := range missing {
			w.printf("%s of deploy %d waits: %s: %s", id, t.rec.Deploy, m.Location, m.Message)
		}
	}
}

package core

import (
	"maps"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
)

// parameterSet has parameters that many runs have in common. It never changes.
type parameterSet struct {
	values map[string]string
	size   int
	hash   string // see id
}

func newParameterSet(values map[string]string) *parameterSet {
	return &parameterSet{values: values, size: sizeOf(values)}
}

// binding has the checked parameters of one run: its own, and common ones for all other names.
type binding struct {
	common *parameterSet // nil if there are none
	own    map[string]string
}

// size returns the bytes of all names and values.
func (b binding) size() int {
	if b.common == nil {
		return sizeOf(b.own)
	}
	n := b.common.size
	for name, value := range b.own {
		if replaced, ok := b.common.values[name]; ok {
			n += len(value) - len(replaced)
		} else {
			n += len(name) + len(value)
		}
	}
	return n
}

// all returns all parameters. The map may be shared, and must not be modified.
func (b binding) all() map[string]string {
	switch {
	case b.common == nil || len(b.common.values) == 0:
		return b.own
	case len(b.own) == 0:
		return b.common.values
	}
	all := maps.Clone(b.common.values)
	maps.Copy(all, b.own)
	return all
}

// binder validates run parameters in time proportional to the given values, independent of the spec's defaults and
// allowed values.
type binder struct {
	declared map[string]api.Parameter
	allowed  map[string]map[string]bool // by name, in canonical form; nil if all values are
	defaults *parameterSet
	required []string
}

// parameters returns the binder of a class.
func (cl *class) parameters() *binder {
	if cl.binder != nil {
		return cl.binder
	}
	b := &binder{declared: cl.spec.Parameters, allowed: map[string]map[string]bool{}}
	defaults := map[string]string{}
	for name, p := range b.declared {
		if len(p.Values) > 0 {
			b.allowed[name] = make(map[string]bool, len(p.Values))
		}
		for _, value := range p.Values {
			if v, err := (api.Parameter{Type: p.Type}).Check(name, value); err == nil {
				b.allowed[name][v] = true
			}
		}
		if p.Default != nil {
			if v, ok := b.check(name, *p.Default); ok {
				defaults[name] = v
				continue
			}
		}
		b.required = append(b.required, name)
	}
	b.defaults, cl.binder = newParameterSet(defaults), b
	return b
}

// check returns the canonical form of a value, and whether the parameter exists and allows it.
func (b *binder) check(name, value string) (string, bool) {
	p, ok := b.declared[name]
	v, err := api.Parameter{Type: p.Type}.Check(name, value)
	return v, ok && err == nil && (b.allowed[name] == nil || b.allowed[name][v])
}

// bind checks the parameters of a run, and adds the defaults.
func (cl *class) bind(l *ledger, given map[string]string) (binding, []api.ProblemField) {
	b := cl.parameters()
	bound, valid := binding{common: b.defaults}, true
	if len(given) > 0 {
		bound.own = make(map[string]string, len(given))
	}
	for name, value := range given {
		v, ok := b.check(name, value)
		bound.own[name], valid = v, valid && ok
		l.charge(len(value) / checkedPerUnit)
	}
	for _, name := range b.required {
		_, ok := given[name]
		valid = valid && ok
	}
	if valid {
		return bound, nil
	}
	l.charge(len(cl.deploy.rec.Spec) / checkedPerUnit)
	all, problems := cl.spec.BindParameters(given)
	return binding{own: all}, problems
}

// bindChild is like bind, for the parameters that a workflow gives to a child run. A task job also accepts those of an
// interval that it does not declare, since the workflow may have lost its schedule after the run was created.
func (cl *class) bindChild(l *ledger, given map[string]string) (binding, []api.ProblemField) {
	undeclared := map[string]string{}
	for _, name := range flow.IntervalParameters {
		value, isGiven := given[name]
		_, isDeclared := cl.spec.Parameters[name]
		if isGiven && !isDeclared {
			undeclared[name] = value
		}
	}
	if len(undeclared) == 0 || cl.job.rec.Workflow == "" {
		return cl.bind(l, given)
	}
	given = maps.Clone(given)
	maps.DeleteFunc(given, func(name, _ string) bool { _, ok := undeclared[name]; return ok })
	b, problems := cl.bind(l, given)
	maps.Copy(undeclared, b.own)
	b.own = undeclared
	return b, problems
}

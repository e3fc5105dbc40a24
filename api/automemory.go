package api

import (
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// AutoMemory sizes the memory of a run from the usage of earlier runs.
type AutoMemory struct {
	// Parameter that distinguishes runs with different needs, or several: `suite, shard`. With `none`, all runs are
	// sized alike. By default it is the job's only parameter, or `none` if there are several.
	By string `json:"by,omitempty" joined:", " mask:"none"`
	// Headroom that is added to the usage of earlier runs; 25% by default.
	Margin Portion `json:"margin,omitempty"`
	Min    Bytes   `json:"min,omitempty"` // minimum memory of a run; 64MiB by default
	// Maximum memory of a run; 8GiB by default. A larger `resources.memory` raises the default, and
	// `resources.max.memory` replaces it.
	Max Bytes `json:"max,omitempty"`
}

// Defaults of AutoMemory.
const (
	// DefaultFirstMemory is the amount that `memory: auto` gives a run without predecessors.
	DefaultFirstMemory      = GiB
	DefaultAutoMemoryMargin = Portion("25%")
	DefaultAutoMemoryMin    = 64 * MiB
	DefaultAutoMemoryMax    = 8 * GiB
)

// byNone is the value of AutoMemory.By that puts all runs in one group.
const byNone = "none"

// expandAutoMemory expands the shorthand `memory: auto` to its first amount and an auto_memory section. Code that
// reads specs can then rely on resources.memory being an amount.
func expandAutoMemory(tree *strict.Node) *strict.Node {
	resources := tree.Field("resources")
	if resources == nil {
		return tree
	}
	memory := resources.Field("memory")
	if memory == nil || memory.Kind != strict.String || memory.Text != "auto" {
		return tree
	}
	amount := &strict.Node{Kind: strict.String, Text: firstMemory(resources.Field("max")).String(), At: memory.At}
	out := tree.With("resources", resources.With("memory", amount))
	if settings := tree.Field("auto_memory"); settings == nil || settings.Kind == strict.Null {
		out = out.With("auto_memory", &strict.Node{Kind: strict.Map, At: memory.At})
	}
	return out
}

// firstMemory returns DefaultFirstMemory, or the memory in resources.max if that is less. limits may be nil.
func firstMemory(limits *strict.Node) Bytes {
	if limits == nil || limits.Field("memory") == nil {
		return DefaultFirstMemory
	}
	var limit Bytes
	if limit.UnmarshalText([]byte(limits.Field("memory").Text)) != nil || limit < MiB { // validation reports it
		return DefaultFirstMemory
	}
	return min(limit, DefaultFirstMemory)
}

func (a *AutoMemory) withDefaults(s *Spec) *AutoMemory {
	if a == nil {
		return nil
	}
	a = cloneOrNew(a)
	if a.By == "" {
		a.By = byNone
		if len(s.Parameters) == 1 {
			for name := range s.Parameters {
				a.By = name
			}
		}
	}
	setDefault(&a.Margin, DefaultAutoMemoryMargin)
	setDefault(&a.Min, min(DefaultAutoMemoryMin, s.Resources.Memory))
	if s.Resources.Max.Memory != 0 {
		setDefault(&a.Max, s.LargestNeeds().Memory)
	}
	setDefault(&a.Max, max(DefaultAutoMemoryMax, s.Needs().Memory))
	return a
}

// Names returns the parameters by which runs are grouped.
func (a *AutoMemory) Names() []string {
	if a.By == "" || a.By == byNone {
		return nil
	}
	names := strings.Split(a.By, ",")
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
	}
	return names
}

// After returns the memory for a run, given the usage of earlier runs. Defaults must have been filled in.
func (a *AutoMemory) After(used Bytes) Bytes {
	percent, _, _ := a.Margin.parse()
	return a.clamp(Bytes(math.Ceil(float64(used) * (1 + percent/100))))
}

// More returns the memory for the retry of a run that ran out of memory, or 0 if it already had the maximum.
func (a *AutoMemory) More(prev Bytes) Bytes {
	if prev >= a.Max {
		return 0
	}
	return a.clamp(2 * prev)
}

func (a *AutoMemory) clamp(b Bytes) Bytes { return min(max(RoundMemory(b), a.Min), a.Max) }

// RoundMemory rounds an amount up to one of four sizes between consecutive powers of two, so that the runs of a job
// have few distinct sizes: tasks of the same size are placed together.
func RoundMemory(b Bytes) Bytes {
	if b <= 4*MiB {
		return max(b, MiB)
	}
	step := Bytes(1) << (bits.Len64(uint64(b-1)) - 3)
	return (b + step - 1) / step * step
}

func (p *problems) checkAutoMemory(s Spec) {
	if s.AutoMemory == nil {
		return
	}
	if s.Kind == KindService {
		p.add("auto_memory", nil, "does not apply, nor does `memory: auto`: the next instances of a service need "+
			"what the present ones use, which `perigee top --wasted` shows; write an amount")
		return
	}
	a := s.AutoMemory
	names := a.Names()
	for i, name := range names[:p.checkCount("auto_memory.by", len(names), maxParameters)] {
		if _, declared := s.Parameters[name]; !declared {
			p.add("auto_memory.by", a.By, "%q is not a parameter of the job%s",
				strict.Shorten(name), suggestKey(p, name, s.Parameters))
		} else if slices.Contains(names[:i], name) {
			p.add("auto_memory.by", a.By, "%s is given twice", name)
		}
	}
	if a.Margin != "" {
		if percent, found, ok := a.Margin.parse(); !ok || !found || percent < 0 || percent > 400 {
			p.add("auto_memory.margin", string(a.Margin), "is %s: it must be from 0%% to 400%%", a.Margin)
		}
	}
	for _, b := range []struct {
		at    string
		given Bytes
	}{{"auto_memory.min", a.Min}, {"auto_memory.max", a.Max}} {
		if b.given != 0 {
			p.checkBytes(b.at, b.given, MiB, 64*TiB)
		}
	}
	if full := a.withDefaults(&s); full.Min > full.Max {
		p.add("auto_memory.min", a.Min.String(), "is more than auto_memory.max, which is %s", full.Max)
	} else if m := s.Needs().Memory; s.Resources.Memory != 0 && (m < full.Min || m > full.Max) {
		p.add("resources.memory", m.String(), "is %s, but auto_memory allows %s to %s: runs without predecessors get "+
			"resources.memory, which is %s for auto", m, full.Min, full.Max, DefaultFirstMemory)
	}
}

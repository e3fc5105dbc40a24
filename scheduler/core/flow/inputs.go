package flow

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Inputs returns the digests of the parameters and items that a task gets from these sources. defaults are those of
// the job that it runs. A value that is not known counts as empty. Each source is hashed once, however many tasks take
// it.
func (s *Sources) Inputs(t *api.WorkflowTask, defaults map[string]string) *record.Inputs {
	const isItem = 1 // in place of the digest of a value
	parameters := map[string]uint64{}
	for name, value := range defaults {
		parameters[name] = Digest(value)
	}
	if t.Each != nil && t.Run == "" {
		parameters[api.FromItem] = isItem
	}
	for name, in := range t.Parameters {
		switch in.From {
		case "":
			parameters[name] = Digest(in.Value)
		case api.FromItem:
			parameters[name] = isItem
		default:
			parameters[name] = s.valueDigest(in.From)
		}
	}
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		text = binary.BigEndian.AppendUint64(append(text, name+"="...), parameters[name])
	}
	return &record.Inputs{Parameters: Digest(string(text)), Items: s.listDigest(t.Each)}
}

func (s *Sources) valueDigest(from string) uint64 {
	if s.valueDigests == nil {
		s.valueDigests = map[string]uint64{}
	}
	if _, isCached := s.valueDigests[from]; !isCached {
		value, _ := s.value(from)
		s.valueDigests[from] = Digest(value)
	}
	return s.valueDigests[from]
}

// listDigest returns the digest of a task's items in their order, 0 if it is not mapped.
func (s *Sources) listDigest(each *api.Each) uint64 {
	if each == nil {
		return 0
	}
	if digest, isCached := s.listDigests[each.From]; isCached {
		return digest
	}
	items, _ := s.Items(each)
	hash := sha256.New()
	for i := range items.Len() {
		item := items.At(i)
		hash.Write(append(binary.AppendUvarint(nil, uint64(len(item))), item...))
	}
	digest := binary.BigEndian.Uint64(hash.Sum(nil))
	if each.From != "" {
		if s.listDigests == nil {
			s.listDigests = map[string]uint64{}
		}
		s.listDigests[each.From] = digest
	}
	return digest
}

// ResolvedSources returns the sources of a run that begins with the given resolved tasks. All other tasks count as
// skipped.
func (g *Graph) ResolvedSources(
	resolved []*record.ResolvedTask, parameters map[string]string, interval Interval,
) *Sources {
	outputs := map[string]func() *Output{}
	for _, s := range resolved {
		if s.State == record.RunState_RUN_STATE_SUCCEEDED {
			var parsed *Output
			outputs[s.Task] = func() *Output {
				if parsed == nil {
					parsed = ResolvedOutput(g.Node(s.Task), s)
				}
				return parsed
			}
		}
	}
	return &Sources{Parameters: parameters, Interval: interval, Task: func(name string) (*Output, State) {
		if output := outputs[name]; output != nil {
			return output(), Succeeded
		}
		return nil, Skipped
	}}
}

// ChangedParameter names a parameter of the workflow that the task takes, and that had another value before. It returns
// "" if there is none.
func (n *Node) ChangedParameter(before, after map[string]string) string {
	var sources []string
	for _, in := range n.Task.Parameters {
		sources = append(sources, in.From)
	}
	if n.Task.Each != nil {
		sources = append(sources, n.Task.Each.From)
	}
	slices.Sort(sources)
	for _, from := range sources {
		origin, name := api.SplitSource(from)
		if value, hadValue := before[name]; origin == api.FromParameters && hadValue && value != after[name] {
			return name
		}
	}
	return ""
}

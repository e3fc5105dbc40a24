package flow

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// Values are a task's outputs for downstream tasks, by name.
type Values map[string]string

// ParseValues decodes the values in a record. It returns nil if there are none.
func ParseValues(text []byte) Values {
	var v Values
	if len(text) == 0 || json.Unmarshal(text, &v) != nil {
		return nil
	}
	return v
}

// Text encodes the values for a record.
func (v Values) Text() []byte {
	if len(v) == 0 {
		return nil
	}
	return encode(v)
}

// Only returns the values with the given names.
func (v Values) Only(names []string) Values {
	only := Values{}
	for name, value := range v {
		if slices.Contains(names, name) {
			only[name] = value
		}
	}
	return only
}

// encode returns JSON in which &, < and > stay as they are, since tasks read lists with shell tools too.
func encode[T Values | []string](v T) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		panic(err) // all strings can be encoded
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}

// List returns the items of a value: those of a JSON list, none if it is empty, or else the value itself.
// Items that are not strings stay as they were written, so that IDs keep all their digits.
func List(value string) []string {
	if value == "" {
		return nil
	}
	var items []json.RawMessage
	if !strings.HasPrefix(strings.TrimSpace(value), "[") || json.Unmarshal([]byte(value), &items) != nil {
		return []string{value}
	}
	list := make([]string, len(items))
	for i, item := range items {
		if item[0] != '"' || json.Unmarshal(item, &list[i]) != nil {
			list[i] = string(item)
		}
	}
	return list
}

// Interval is the time that a run covers, after Start up to End; zero for a run without one.
type Interval struct{ Start, End time.Time }

// IntervalOf returns the interval between two instants (Unix seconds), in the time zone of the workflow.
func IntervalOf(since, instant int64, zone *time.Location) Interval {
	if instant == 0 {
		return Interval{}
	}
	return Interval{time.Unix(since, 0).In(zone), time.Unix(instant, 0).In(zone)}
}

// IntervalParameters are the names in Interval.Parameters.
var IntervalParameters = []string{"date", "end", "start"}

// IntervalInput returns the path of the task's first field that takes a value from the interval, "" if there is none.
func (n *Node) IntervalInput() string {
	t := n.Task
	isInterval := func(from string) bool {
		origin, _ := api.SplitSource(from)
		return origin == api.FromInterval
	}
	for _, name := range slices.Sorted(maps.Keys(t.Parameters)) {
		if isInterval(t.Parameters[name].From) {
			return "tasks." + n.Name + ".parameters." + name
		}
	}
	if t.Each != nil && isInterval(t.Each.From) {
		return "tasks." + n.Name + ".each"
	}
	return ""
}

// Parameters returns the values that a task gets about the interval.
func (i Interval) Parameters() map[string]string {
	if i.End.IsZero() {
		return nil
	}
	return map[string]string{
		"start": i.Start.Format(time.RFC3339), "end": i.End.Format(time.RFC3339), "date": i.Start.Format(time.DateOnly),
	}
}

// Sources resolves the references in a task's parameters and items.
type Sources struct {
	Interval   Interval
	Parameters map[string]string // of the workflow's run
	// Task returns the state of a task in this run, and its output if it has succeeded.
	Task func(name string) (*Output, State)
	// Partial returns the output of a task that has not succeeded, for teardowns. It may be nil.
	Partial func(name string) *Output

	isTeardown                bool
	lists                     map[string][]string // parameters that were split into items
	valueDigests, listDigests map[string]uint64   // by source; see Inputs
}

// output returns the output that has the value at a source such as extract.files, or nil if its task was skipped.
func (s *Sources) output(from string) (*Output, error) {
	if s.isTeardown {
		return s.writtenOutput(from), nil
	}
	task, name := api.SplitSource(from)
	switch o, state := s.Task(task); {
	case state == Skipped:
		return nil, nil
	case state == Failed:
		return nil, fmt.Errorf("%s is not known: %s has failed", from, task)
	case state == Cancelled:
		return nil, fmt.Errorf("%s is not known: %s was cancelled", from, task)
	case state != Succeeded:
		return nil, fmt.Errorf("%s is not known: a task upstream of %s has failed", from, task)
	case !o.has(name):
		return nil, fmt.Errorf("%s is not known: the task %s wrote no value %s to $PERIGEE_VALUES "+
			"(for an empty list, write %[3]s=[])",
			from, task, name)
	default:
		return o, nil
	}
}

// value returns the value at a source other than the item.
func (s *Sources) value(from string) (string, error) {
	origin, name := api.SplitSource(from)
	switch origin {
	case api.FromInterval:
		if v, ok := s.Interval.Parameters()[name]; ok {
			return v, nil
		}
		return "", fmt.Errorf("%s is not known: this run covers no interval", from)
	case api.FromParameters:
		return s.Parameters[name], nil
	}
	o, err := s.output(from)
	if o == nil {
		return "", err
	}
	return o.value(name)
}

// Items returns the items of a task: a single empty one for a task without each.
func (s *Sources) Items(each *api.Each) (Items, error) {
	switch {
	case each == nil:
		return Items{n: 1}, nil
	case each.From == "":
		return itemsOf(each.Items), nil
	}
	items, err := s.split(each.From)
	if s.isTeardown {
		items = items.withoutEmpty()
	}
	if err == nil && items.Len() > api.MaxItems {
		return Items{}, fmt.Errorf("%s has %d items: at most %d are allowed", each.From, items.Len(), api.MaxItems)
	}
	if items.Len() == 1 && items.column == nil && isBrokenList(items.At(0)) {
		return Items{}, fmt.Errorf(`%s looks like a list, but is not valid JSON: write it as ["a","b"], not as %s`,
			each.From, ItemName(items.At(0)))
	}
	return items, err
}

// isBrokenList reports whether a value starts like a list of strings but is not JSON, as the lists that Python prints.
func isBrokenList(value string) bool {
	return (strings.HasPrefix(value, `['`) || strings.HasPrefix(value, `["`)) && !json.Valid([]byte(value))
}

func (s *Sources) split(from string) (Items, error) {
	origin, name := api.SplitSource(from)
	if origin != api.FromInterval && origin != api.FromParameters {
		o, err := s.output(from)
		if o == nil {
			return Items{}, err
		}
		return o.split(name), nil
	}
	if list, ok := s.lists[from]; ok {
		return itemsOf(list), nil
	}
	v, err := s.value(from)
	if err != nil {
		return Items{}, err
	}
	if s.lists == nil {
		s.lists = map[string][]string{}
	}
	s.lists[from] = List(v)
	return itemsOf(s.lists[from]), nil
}

// TaskParameters returns the parameters that all runs of a task share, and the names of those whose value is the item.
func (s *Sources) TaskParameters(t *api.WorkflowTask) (common map[string]string, fromItem []string, err error) {
	common = map[string]string{}
	if t.Run == "" {
		maps.Copy(common, s.Interval.Parameters())
		if _, own := t.Parameters[api.FromItem]; t.Each != nil && !own {
			fromItem = append(fromItem, api.FromItem)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.Parameters)) {
		in := t.Parameters[name]
		switch origin, _ := api.SplitSource(in.From); {
		case in.From == "":
			common[name] = in.Value
		case origin == api.FromItem:
			delete(common, name)
			fromItem = append(fromItem, name)
		default:
			if common[name], err = s.value(in.From); err != nil {
				return nil, nil, err
			}
		}
	}
	return common, fromItem, nil
}

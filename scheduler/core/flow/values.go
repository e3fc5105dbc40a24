package flow

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// Values is what a task wrote for later tasks, by name.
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
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // strings
	}
	return text
}

// skipValue is the value with the names of tasks to skip.
const skipValue = "skip"

// Skips reports whether a task with these values has decided to skip one that needs it.
func (v Values) Skips(task string) bool {
	names := func(item string) bool { return slices.Contains(List(item), task) } // a task with items has a list of lists
	return v[skipValue] != "" && slices.ContainsFunc(List(v[skipValue]), names)
}

// List returns the items of a value: those of a JSON list, or the value itself. Items that are no strings stay as they were written,
// so that IDs keep all their digits.
func List(value string) []string {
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

// Parameters returns the values that a task gets about the interval.
func (i Interval) Parameters() map[string]string {
	if i.End.IsZero() {
		return nil
	}
	return map[string]string{"start": i.Start.Format(time.RFC3339), "end": i.End.Format(time.RFC3339), "date": i.Start.Format(time.DateOnly)}
}

// Sources has what the parameters of a task can come from.
type Sources struct {
	Interval   Interval
	Parameters map[string]string // of the workflow's run
	// Task returns what a task has written, and whether it has ended in this run.
	Task func(name string) (Values, bool)
}

// Value returns the value at a place such as extract.files.
func (s *Sources) Value(from, item string) (string, error) {
	of, name := api.SplitSource(from)
	switch of {
	case api.FromItem:
		return item, nil
	case api.FromInterval:
		if v, is := s.Interval.Parameters()[name]; is {
			return v, nil
		}
		return "", fmt.Errorf("%s is not known: this run covers no interval", from)
	case api.FromParameters:
		return s.Parameters[name], nil
	}
	values, ended := s.Task(of)
	v, is := values[name]
	switch {
	case !ended:
		return "", fmt.Errorf("%s is not known: %s did not run", from, of)
	case !is:
		return "", fmt.Errorf("%s is not known: %s wrote no value %s to $PERIGEE_VALUES", from, of, name)
	}
	return v, nil
}

// Items returns the items of a task: a single empty one for a task without each.
func (s *Sources) Items(each *api.Each) ([]string, error) {
	switch {
	case each == nil:
		return []string{""}, nil
	case each.From == "":
		return each.Items, nil
	}
	v, err := s.Value(each.From, "")
	if err != nil {
		return nil, err
	}
	items := List(v)
	if len(items) > api.MaxItems {
		return nil, fmt.Errorf("%s has %d items: at most %d are allowed", each.From, len(items), api.MaxItems)
	}
	return items, nil
}

// Given returns the parameters of one run of a task.
func (s *Sources) Given(t *api.WorkflowTask, item string) (map[string]string, error) {
	given := map[string]string{}
	if t.Run == "" {
		for name, v := range s.Interval.Parameters() {
			given[name] = v
		}
		if t.Each != nil {
			given[api.FromItem] = item
		}
	}
	for name, in := range t.Parameters {
		if given[name] = in.Value; in.From != "" {
			v, err := s.Value(in.From, item)
			if err != nil {
				return nil, err
			}
			given[name] = v
		}
	}
	return given, nil
}

package flow

import (
	"encoding/json"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Join returns the values of a task from those of its runs. With items, each value is a JSON list with those of all items,
// in their order.
func Join(runs []*record.Run, items bool) Values {
	all := make([]Values, len(runs))
	for i, r := range runs {
		all[i] = ParseValues(r.Values)
	}
	if !items {
		if len(all) == 0 {
			return nil
		}
		return all[0]
	}
	joined, list := Values{}, make([]string, len(all))
	for _, one := range all {
		for name := range one {
			if _, done := joined[name]; done {
				continue
			}
			for i, item := range all {
				list[i] = item[name]
			}
			b, err := json.Marshal(list)
			if err != nil {
				panic(err) // strings
			}
			joined[name] = string(b)
		}
	}
	return joined
}

// Tally measures the values of a task's items before they are joined. Their own size is not enough: each name gets a list with
// a place for each item, so items that all write other names take the square of their number.
type Tally struct {
	names map[string]bool
	bytes int
}

// Add counts the values in the record of one item.
func (t *Tally) Add(text []byte) {
	t.bytes += len(text)
	for name := range ParseValues(text) {
		if t.names == nil {
			t.names = map[string]bool{}
		}
		t.names[name] = true
	}
}

// Check returns an error if the values so far are too large for a task with a number of items.
func (t *Tally) Check(items int) error {
	places := len(t.names) * items * len(`"",`)
	switch {
	case t.bytes+places <= api.MaxJoinedValues:
		return nil
	case places > t.bytes:
		return fmt.Errorf("its items wrote values with %d different names, and each name is a list of %d values, which is more than %d MiB together: use the same names in all items",
			len(t.names), items, api.MaxJoinedValues>>20)
	}
	return fmt.Errorf("its items wrote more than %d MiB of values together: write larger results to a store, and only their place to $PERIGEE_VALUES", api.MaxJoinedValues>>20)
}

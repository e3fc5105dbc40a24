package flow

import "github.com/perigee-sched/perigee/scheduler/record"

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
			joined[name] = string(encode(list))
		}
	}
	return joined
}

package flow

// Join returns the values of a mapped task from the encoded ones of its items. Each value is a JSON list with one entry
// per item.
func Join(items [][]byte) Values {
	all := make([]Values, len(items))
	for i, text := range items {
		all[i] = ParseValues(text)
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

// Split is the inverse of Join for a task with that many items. ok is false if a value is not such a list.
func Split(joined Values, items int) (all [][]byte, ok bool) {
	split := make([]Values, items)
	for i := range split {
		split[i] = Values{}
	}
	for name, value := range joined {
		list := List(value)
		if len(list) != items {
			return nil, false
		}
		for i, element := range list {
			split[i][name] = element
		}
	}
	for _, values := range split {
		all = append(all, values.Text())
	}
	return all, true
}

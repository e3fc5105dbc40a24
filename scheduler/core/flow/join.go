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

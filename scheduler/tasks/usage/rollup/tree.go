package rollup

import (
	"cmp"
	"slices"
)

// tree arranges buckets by containment: each day has its hours as children, and so on. A node need not be stored.
type tree struct {
	stored   map[Key]Header
	children map[Key][]Key // oldest first; the days are the children of root
}

const root Key = -1

func newTree(headers []Header) *tree {
	t := &tree{stored: make(map[Key]Header, len(headers)), children: map[Key][]Key{}}
	linked := make(map[Key]bool, len(headers))
	for _, h := range headers {
		t.stored[h.Key] = h
		for k := h.Key; k != root && !linked[k]; {
			parent := root
			if k.level()+1 < len(levels) {
				parent = keyAt(k.level()+1, k.Start())
			}
			linked[k], t.children[parent] = true, append(t.children[parent], k)
			k = parent
		}
	}
	for _, keys := range t.children {
		slices.Sort(keys)
	}
	return t
}

// best returns the fewest stored buckets that give the best version of a node, and the header of their sum.
func (t *tree) best(k Key) ([]Key, Header) {
	keys, sum := t.bestOfChildren(k)
	if own, ok := t.stored[k]; ok && !sum.Supersedes(own) {
		return []Key{k}, own
	}
	return keys, sum
}

func (t *tree) bestOfChildren(k Key) (keys []Key, sum Header) {
	for _, child := range t.children[k] {
		more, h := t.best(child)
		keys = append(keys, more...)
		sum.add(h)
	}
	return keys, sum
}

// within returns the buckets, none wider than maxWidth, that give the best version of the time from from to to. They
// do not overlap.
func (t *tree) within(parent Key, from, to, maxWidth int64) (keys []Key) {
	for _, k := range t.children[parent] {
		switch {
		case k.End() <= from || k.Start() >= to:
		case k.Start() >= from && k.End() <= to && k.width() <= maxWidth:
			more, _ := t.best(k)
			keys = append(keys, more...)
		default:
			keys = append(keys, t.within(k, from, to, maxWidth)...)
		}
	}
	return keys
}

// resolution returns the smallest width at which all that is stored from from to to is available.
func (t *tree) resolution(parent Key, from, to int64) int64 {
	width := Minute
	for _, k := range t.children[parent] {
		if k.End() <= from || k.Start() >= to {
			continue
		}
		if _, sum := t.bestOfChildren(k); sum.Covered < t.stored[k].Covered {
			width = max(width, k.width())
		} else {
			width = max(width, t.resolution(k, from, to))
		}
	}
	return width
}

// round rounds a time down to the resolution at which it is stored.
func (t *tree) round(at int64) int64 { return floor(at, t.resolution(root, at, at+1)) }

// retained returns the buckets to keep: the newest of each level. While they exceed maxBytes, the level that takes
// the most space loses its oldest. Buckets in the future, which a wrong clock has written or makes appear so, form
// levels of their own, so that they do not displace the others.
func retained(headers map[Key]Header, now, maxBytes int64) map[Key]bool {
	var byLevel [2 * len(levels)][]Header
	for _, h := range headers {
		i := h.Key.level()
		if h.Key.Start() > now+OpenFor {
			i += len(levels)
		}
		byLevel[i] = append(byLevel[i], h)
	}
	var sizes [len(byLevel)]int64
	var total int64
	for i, all := range byLevel {
		slices.SortFunc(all, func(a, b Header) int { return cmp.Compare(b.Key, a.Key) })
		byLevel[i] = all[:min(len(all), levels[i%len(levels)].keep)]
		for _, h := range byLevel[i] {
			sizes[i] += h.Bytes
		}
		total += sizes[i]
	}
	for maxBytes > 0 && total > maxBytes {
		largest := -1
		for i, all := range byLevel {
			if len(all) > levels[i%len(levels)].minKeep && (largest < 0 || sizes[i] > sizes[largest]) {
				largest = i
			}
		}
		if largest < 0 {
			break
		}
		last := len(byLevel[largest]) - 1
		sizes[largest] -= byLevel[largest][last].Bytes
		total -= byLevel[largest][last].Bytes
		byLevel[largest] = byLevel[largest][:last]
	}
	keep := make(map[Key]bool, len(headers))
	for _, all := range byLevel {
		for _, h := range all {
			keep[h.Key] = true
		}
	}
	return keep
}

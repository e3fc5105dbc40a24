package model

import "iter"

// ordered is a map that remembers the order of insertion. Clients must never see Go's random map order. The zero value
// is an empty map.
//
// Each task is in several of them, so entries are linked within one slice, and small maps have no index.
type ordered[K comparable, V any] struct {
	entries     []entry[K, V]
	index       map[K]link // nil until there are more than maxUnindexed entries
	first, last link
	free        link // the list of deleted entries
	count       int32
}

const maxUnindexed = 8

// link is the position of an entry, from 1. 0 means none.
type link int32

type entry[K comparable, V any] struct {
	key        K
	value      V
	prev, next link
}

func newOrdered[K comparable, V any]() *ordered[K, V] { return &ordered[K, V]{} }

func (o *ordered[K, V]) len() int { return int(o.count) }

func (o *ordered[K, V]) at(l link) *entry[K, V] { return &o.entries[l-1] }

func (o *ordered[K, V]) find(key K) link {
	if o.index != nil {
		return o.index[key]
	}
	l := o.first
	for l != 0 && o.at(l).key != key {
		l = o.at(l).next
	}
	return l
}

func (o *ordered[K, V]) has(key K) bool { return o.find(key) != 0 }

// get returns the zero value for a missing key.
func (o *ordered[K, V]) get(key K) (value V) {
	if l := o.find(key); l != 0 {
		value = o.at(l).value
	}
	return value
}

func (o *ordered[K, V]) set(key K, value V) {
	if l := o.find(key); l != 0 {
		o.at(l).value = value
		return
	}
	l := o.free
	if l == 0 {
		o.entries = append(o.entries, entry[K, V]{})
		l = link(len(o.entries))
	}
	o.free = o.at(l).next
	*o.at(l) = entry[K, V]{key: key, value: value, prev: o.last}
	if o.last == 0 {
		o.first = l
	} else {
		o.at(o.last).next = l
	}
	o.last = l
	o.count++
	if o.index != nil {
		o.index[key] = l
	} else if o.count > maxUnindexed {
		o.index = map[K]link{}
		for l := o.first; l != 0; l = o.at(l).next {
			o.index[o.at(l).key] = l
		}
	}
}

func (o *ordered[K, V]) delete(key K) {
	l := o.find(key)
	if l == 0 {
		return
	}
	o.count--
	if o.count == 0 {
		*o = ordered[K, V]{}
		return
	}
	delete(o.index, key)
	e := o.at(l)
	if e.prev == 0 {
		o.first = e.next
	} else {
		o.at(e.prev).next = e.next
	}
	if e.next == 0 {
		o.last = e.prev
	} else {
		o.at(e.next).prev = e.prev
	}
	*e, o.free = entry[K, V]{next: o.free}, l
}

// deleteOldest requires a map that is not empty.
func (o *ordered[K, V]) deleteOldest() { o.delete(o.at(o.first).key) }

// all iterates over the map. The loop may delete the current entry, but no other.
func (o *ordered[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for l := o.first; l != 0; {
			e := o.at(l)
			l = e.next
			if !yield(e.key, e.value) {
				return
			}
		}
	}
}

// values returns a copy of the values, for loops that change the map in other ways.
func (o *ordered[K, V]) values() []V {
	out := make([]V, 0, o.count)
	for _, v := range o.all() {
		out = append(out, v)
	}
	return out
}

package record

import (
	"hash/maphash"
	"maps"
)

// AttributeSets interns the maps of Task.PlacedOn. Even a map with one entry takes half as much memory as the rest of
// its task. The zero value is ready to use.
type AttributeSets struct{ byHash map[uint64]map[string]string }

// maxAttributeSets bounds the interned maps, which include those of agents long gone.
const maxAttributeSets = 50_000

var attributeSeed = maphash.MakeSeed()

// Intern returns a map that is equal to m, and that nobody may modify.
func (s *AttributeSets) Intern(m map[string]string) map[string]string {
	if len(m) == 0 {
		return m
	}
	var hash uint64
	for name, value := range m {
		hash += maphash.Comparable(attributeSeed, [2]string{name, value})
	}
	if shared := s.byHash[hash]; maps.Equal(shared, m) {
		return shared
	}
	if s.byHash == nil || len(s.byHash) >= maxAttributeSets {
		s.byHash = map[uint64]map[string]string{}
	}
	s.byHash[hash] = m
	return m
}

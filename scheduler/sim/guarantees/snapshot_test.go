package guarantees

import (
	"bytes"
	"reflect"
	"strings"
	"sync"
	"unsafe"
)

// snapshot can rewind everything that is reachable from a pointer, so that sequences share their common beginning.
// Loading core from its journal instead would add a failover to each.
//
// Core and the model hold closures, which cannot be copied. So a snapshot writes the old values back to the same
// addresses. It misses state that only a closure can reach: TestSnapshot_ChangesNoTrace guards against that.
type snapshot struct {
	regions []region
	maps    []savedMap
	seen    map[reference]bool
}

// region is a slice with a copy of its elements. The target of a pointer is a slice of one.
type region struct {
	live, saved           reflect.Value
	liveBytes, savedBytes []byte
}

type savedMap struct{ live, keys, values reflect.Value }

type reference struct {
	address unsafe.Pointer
	typ     reflect.Type
	length  int
}

func takeSnapshot(root any) *snapshot {
	s := &snapshot{seen: map[reference]bool{}}
	s.walk(reflect.ValueOf(root))
	return s
}

func (s *snapshot) rewind() {
	for _, r := range s.regions {
		if !bytes.Equal(r.liveBytes, r.savedBytes) { // other goroutines may be reading what never changes
			reflect.Copy(r.live, r.saved)
		}
	}
	for _, m := range s.maps {
		m.live.Clear()
		for i := range m.keys.Len() {
			m.live.SetMapIndex(m.keys.Index(i), m.values.Index(i))
		}
	}
}

// isShared reports whether values of a type are constants that all worlds use.
func isShared(t reflect.Type) bool {
	pkg := t.PkgPath()
	isSpec := strings.HasSuffix(pkg, "/api") && t.Name() == "Spec" || strings.HasSuffix(pkg, "/admit")
	isSetting := t == reflect.TypeFor[phase]() || t == reflect.TypeFor[options]()
	return isSpec || isSetting || pkg == "time" || strings.HasPrefix(pkg, "google.golang.org/")
}

func (s *snapshot) walk(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() && layoutOf(v.Type()).mayRefer {
			s.saveRegion(reference{v.UnsafePointer(), v.Type().Elem(), 1})
		}
	case reflect.Slice:
		s.saveRegion(reference{v.UnsafePointer(), v.Type().Elem(), v.Cap()})
	case reflect.Map:
		s.saveMap(reference{v.UnsafePointer(), v.Type(), 0})
	case reflect.Interface:
		s.walk(v.Elem())
	case reflect.Array:
		s.walkElements(v)
	case reflect.Struct:
		for _, i := range layoutOf(v.Type()).references {
			s.walk(v.Field(i))
		}
	}
}

func (s *snapshot) walkElements(v reflect.Value) {
	if !layoutOf(v.Type().Elem()).mayRefer {
		return
	}
	for i := range v.Len() {
		s.walk(v.Index(i))
	}
}

// layout says where the values of a type may refer to something that has to be saved.
type layout struct {
	mayRefer   bool
	references []int // the fields of a struct that may
}

// layouts maps types to their layouts.
var layouts sync.Map

func layoutOf(t reflect.Type) *layout {
	if l, isKnown := layouts.Load(t); isKnown {
		return l.(*layout)
	}
	l := &layout{}
	switch t.Kind() {
	case reflect.Pointer:
		l.mayRefer = !isShared(t.Elem())
	case reflect.Slice, reflect.Map, reflect.Interface:
		l.mayRefer = true
	case reflect.Array:
		l.mayRefer = layoutOf(t.Elem()).mayRefer
	case reflect.Struct:
		for i := range t.NumField() {
			if layoutOf(t.Field(i).Type).mayRefer {
				l.references = append(l.references, i)
			}
		}
		l.mayRefer = len(l.references) > 0
	}
	layouts.Store(t, l)
	return l
}

func (s *snapshot) saveRegion(r reference) {
	if r.length == 0 || s.seen[r] {
		return
	}
	s.seen[r] = true
	live := reflect.SliceAt(r.typ, r.address, r.length)
	saved := makeSlice(r.typ, r.length)
	reflect.Copy(saved, live)
	s.regions = append(s.regions, region{live, saved, bytesOf(live), bytesOf(saved)})
	s.walkElements(live)
}

func (s *snapshot) saveMap(r reference) {
	if r.address == nil || s.seen[r] {
		return
	}
	s.seen[r] = true
	live := reflect.NewAt(r.typ, unsafe.Pointer(&r.address)).Elem() // writable, even if its field is unexported
	m := savedMap{live, makeSlice(r.typ.Key(), live.Len()), makeSlice(r.typ.Elem(), live.Len())}
	for i, entry := 0, live.MapRange(); entry.Next(); i++ {
		m.keys.Index(i).SetIterKey(entry)
		m.values.Index(i).SetIterValue(entry)
	}
	s.maps = append(s.maps, m)
	s.walkElements(m.keys)
	s.walkElements(m.values)
}

func makeSlice(element reflect.Type, n int) reflect.Value {
	return reflect.MakeSlice(reflect.SliceOf(element), n, n)
}

func bytesOf(slice reflect.Value) []byte {
	return unsafe.Slice((*byte)(slice.UnsafePointer()), slice.Len()*int(slice.Type().Elem().Size()))
}

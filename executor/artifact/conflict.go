package artifact

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// layer is the sandbox or one of the trees below it.
type layer struct {
	*Tree
	order int // in which copies are written; 0 is the sandbox
}

// layerEntry is a file or directory of a layer.
type layerEntry struct {
	layer
	isDir bool
}

// Conflict returns a path at which an overlay would show something else than copies in the sandbox would, or "".
// It looks only into directories that two layers have.
func (l Layers) Conflict(sandbox string) string {
	layers := []layer{{Tree: &Tree{Dir: sandbox}}}
	for i, tree := range l {
		layers = append(layers, layer{Tree: tree, order: i + 1})
	}
	return findConflict(layers, ".")
}

// findConflict returns a conflicting path below dir, which all layers have.
func findConflict(layers []layer, dir string) string {
	if len(layers) < 2 {
		return ""
	}
	entries, err := listCandidates(layers, dir)
	if err != nil {
		return dir
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		sameName := entries[name]
		slices.SortFunc(sameName, func(a, b layerEntry) int { return cmp.Compare(a.order, b.order) })
		first := sameName[0]
		owners := []layer{first.layer}
		for _, later := range sameName[1:] {
			if !later.canCover(first) {
				return name
			}
			owners = append(owners, later.layer)
		}
		if !first.isDir {
			continue
		}
		if below := findConflict(owners, name); below != "" {
			return below
		}
	}
	return ""
}

// canCover reports whether a copy of e would be merged with an earlier entry or replace it, as in an overlay.
func (e layerEntry) canCover(earlier layerEntry) bool {
	if e.isDir || earlier.isDir {
		return e.isDir && earlier.isDir
	}
	isFromArchive := e.file == ""
	isInSandbox := earlier.order == 0
	return isFromArchive && !isInSandbox
}

// listCandidates returns the layers' entries in dir by path. It omits those that only the largest layer has, so that
// an archive of many files need not be listed.
func listCandidates(layers []layer, dir string) (map[string][]layerEntry, error) {
	largest := slices.MaxFunc(layers, func(a, b layer) int { return cmp.Compare(a.Entries, b.Entries) })
	entries := map[string][]layerEntry{}
	for _, l := range layers {
		if l == largest {
			continue
		}
		files, err := os.ReadDir(filepath.Join(l.Dir, dir))
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			name := path.Join(dir, file.Name())
			entries[name] = append(entries[name], layerEntry{layer: l, isDir: file.IsDir()})
		}
	}
	for name := range entries {
		info, err := os.Lstat(filepath.Join(largest.Dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		entries[name] = append(entries[name], layerEntry{layer: largest, isDir: info.IsDir()})
	}
	return entries, nil
}

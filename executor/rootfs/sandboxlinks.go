package rootfs

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
)

// ErrOutside means that a path leads out of the sandbox.
var ErrOutside = errors.New("it leads out of the sandbox")

// ResolveInSandbox returns a path in a sandbox without links. dir is the sandbox's path for the task, to follow
// absolute links that stay inside. os.Root would refuse those. It still confines the result, if the task changes a link
// meanwhile.
func ResolveInSandbox(sandbox *os.Root, dir, name string) (string, error) {
	const maxLinks = 40 // as in Linux
	resolved := "."
	for links := 0; name != ""; {
		var first string
		first, name, _ = strings.Cut(name, "/")
		next := path.Join(resolved, first)
		if next == ".." {
			return "", ErrOutside
		}
		target, err := sandbox.Readlink(next)
		switch {
		case errors.Is(err, syscall.EINVAL): // not a link
			resolved = next
			continue
		case err != nil:
			return "", err
		case links == maxLinks:
			return "", syscall.ELOOP
		case path.IsAbs(target):
			inside, ok := strings.CutPrefix(target+"/", dir+"/")
			if real, err := filepath.EvalSymlinks(dir); !ok && err == nil { // as getcwd returns it
				inside, ok = strings.CutPrefix(target+"/", real+"/")
			}
			if !ok {
				return "", ErrOutside
			}
			resolved, target = ".", inside
		}
		name, links = target+"/"+name, links+1
	}
	return resolved, nil
}

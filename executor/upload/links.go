package upload

import (
	"cmp"
	"io/fs"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

const linkToDirectory = "it is a link to a directory"

// maxUnsearchedLinks is how many links the index lists only because a wildcard might have matched below them.
const maxUnsearchedLinks = 20

// isLinkInPattern reports whether a pattern names a symbolic link as one of its directories. Such links are not
// followed, which the index has to say.
func isLinkInPattern(globs api.OutputGlobs, name string, entry fs.DirEntry) bool {
	return entry.Type() == fs.ModeSymlink && slices.ContainsFunc(globs, func(g api.OutputGlob) bool {
		return !g.Exclude && strings.HasPrefix(g.Glob, name+"/")
	})
}

// isNamed reports whether a pattern is the very path of a file. A link that only a wildcard matches, such as the
// interpreter in a virtual environment, is no output that the job has asked for.
func isNamed(globs api.OutputGlobs, name string) bool {
	return slices.Contains(globs, api.OutputGlob{Glob: name})
}

// resolve returns the target of a symbolic link that ends inside the sandbox, and any other name unchanged.
func (u *Upload) resolve(name string) string {
	if _, err := u.Sandbox.Readlink(name); err != nil {
		return name
	}
	target, _ := rootfs.ResolveInSandbox(u.Sandbox, u.SandboxPath, name) // opening name says what is wrong
	return cmp.Or(target, name)
}

// hidesDirectory reports whether an entry is a link to a directory that the patterns do not search by its own name.
func (u *Upload) hidesDirectory(globs api.OutputGlobs, name string, entry fs.DirEntry) bool {
	if entry.Type() != fs.ModeSymlink || name == "secrets" || !u.leadsToDirectory(name) {
		return false
	}
	target := u.resolve(name)
	_, isSearched := u.matches(globs, target)
	isOutside := target == name
	return isOutside || !isSearched
}

// leadsToDirectory reports whether the task's user finds a directory at a link, which may leave the sandbox.
func (u *Upload) leadsToDirectory(name string) bool {
	if info, err := u.Sandbox.Stat(u.resolve(name)); err == nil {
		return info.IsDir()
	}
	dir, err := u.Sandbox.Open(path.Dir(name))
	if err != nil {
		return false
	}
	defer dir.Close()
	var stat unix.Stat_t
	err = u.Owner.Do(func() error { return unix.Fstatat(int(dir.Fd()), path.Base(name), &stat, 0) })
	return err == nil && stat.Mode&unix.S_IFMT == unix.S_IFDIR
}

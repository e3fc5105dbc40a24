package upload

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// findOutputs returns the files that match the patterns, and whether there were more than can be uploaded.
func (u *Upload) findOutputs() (found []*file, truncated bool) {
	if len(u.Patterns) == 0 {
		return nil, false
	}
	total := api.Bytes(0)
	add := func(name string, info fs.FileInfo, problem string, skipped bool) {
		f := &file{object: api.OutputFiles + name, skipped: skipped, open: u.opener(name)}
		f.Path, f.Error = strings.ToValidUTF8(name, "\uFFFD"), problem
		if info != nil {
			f.setMetadata(info)
		}
		switch {
		case f.Error != "":
		case !api.CheckObject(f.object):
			f.Error = "its path is too long"
		case f.Size > int64(api.MaxOutputSize):
			f.Error = "it is larger than " + api.MaxOutputSize.String()
		case total+api.Bytes(f.Size) > u.Size:
			f.Error = "with it, the outputs would be larger than " + u.Size.String() + " (outputs.size)"
		default:
			total += api.Bytes(f.Size)
		}
		found = append(found, f)
	}
	globs := api.ExpandOutputs(u.Patterns)
	var unsearched []string
	err := fs.WalkDir(u.Sandbox.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if name == "." {
			return err
		}
		matches, descend := u.matches(globs, name)
		isDir := entry != nil && entry.IsDir()
		switch {
		case isDir && !descend:
			return fs.SkipDir
		case !matches && err == nil && !isLinkInPattern(globs, name, entry): // an unreadable directory may hide matches
			if descend && len(unsearched) < maxUnsearchedLinks && u.hidesDirectory(globs, name, entry) {
				unsearched = append(unsearched, name)
			}
			return nil
		case !isDir && u.isArtifact(globs, name, entry):
			return nil
		case len(found) == api.MaxOutputs:
			truncated = true
			return fs.SkipAll
		case !utf8.ValidString(name):
			add(name, nil, "its name is not UTF-8", false)
			if isDir {
				return fs.SkipDir
			}
			return nil
		case err != nil:
			add(name, nil, reason(err), false)
			return nil
		case isDir:
			return nil
		}
		info, err := u.Sandbox.Stat(u.resolve(name)) // follows links, but not out of the sandbox
		switch {
		case errors.Is(err, fs.ErrNotExist):
			add(name, nil, "it is a link to a file that does not exist", true)
		case isLinkInPattern(globs, name, entry) && u.leadsToDirectory(name):
			add(name, nil, linkToDirectory, false)
		case err != nil:
			isStrayLink := entry.Type() == fs.ModeSymlink && !isNamed(globs, name)
			add(name, nil, reason(err), isStrayLink)
		case info.IsDir():
			add(name, nil, linkToDirectory, !isNamed(globs, name) || !u.hidesDirectory(globs, name, entry))
		case !matches:
		case !info.Mode().IsRegular():
			add(name, nil, "it is not a regular file", true)
		default:
			add(name, info, "", false)
		}
		return nil
	})
	if err != nil {
		add(".", nil, reason(err), false)
	}
	for _, name := range unsearched {
		if len(found) < api.MaxOutputs {
			add(name, nil, linkToDirectory, true)
		}
	}
	return found, truncated
}

// matches reports whether a path is an output, and whether files below it may be. Patterns such as ** exclude the files
// of Mesos and Perigee, and temporary files.
func (u *Upload) matches(globs api.OutputGlobs, name string) (matches, descend bool) {
	top, _, _ := strings.Cut(name, "/")
	if top == u.LogDir || strings.HasPrefix(top, ".perigee") || name == "stdout" || name == "stderr" {
		return false, false
	}
	if top == "tmp" {
		globs = slices.DeleteFunc(slices.Clone(globs), func(g api.OutputGlob) bool {
			return !g.Exclude && !strings.HasPrefix(g.Glob+"/", "tmp/")
		})
	}
	return globs.Match(name)
}

// isArtifact reports whether a file is no output because it came from an artifact. An artifact's link counts if it
// leads to a file that the task has written.
func (u *Upload) isArtifact(globs api.OutputGlobs, name string, entry fs.DirEntry) bool {
	if u.IsArtifact == nil || !u.IsArtifact(name) {
		return false
	}
	if entry.Type() != fs.ModeSymlink {
		return true
	}
	target := u.resolve(name)
	if info, err := u.Sandbox.Stat(target); err == nil && info.Mode().IsRegular() {
		return u.IsArtifact(target)
	}
	return !isLinkInPattern(globs, name, entry)
}

// findLogs returns the task's log files, including their timestamp files.
func (u *Upload) findLogs() (found []*file) {
	dir, err := u.Sandbox.OpenRoot(u.LogDir)
	if err != nil {
		return nil
	}
	defer dir.Close()
	_ = fs.WalkDir(dir.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || !utf8.ValidString(name) || !api.CheckObject(api.OutputLogs+name) {
			return nil // the task may have written here
		}
		info, err := entry.Info()
		if err != nil || len(found) == api.MaxOutputs || name == process.GitIgnoreFile {
			return nil
		}
		logPath := path.Join(u.LogDir, name)
		f := &file{object: api.OutputLogs + name, open: u.opener(logPath)}
		f.Path = logPath
		f.setMetadata(info)
		found = append(found, f)
		return nil
	})
	return found
}

func (u *Upload) opener(name string) func() (source, error) {
	return func() (source, error) { return u.Owner.OpenIn(u.Sandbox, u.resolve(name)) }
}

func (f *file) setMetadata(info fs.FileInfo) {
	modified := info.ModTime().UTC()
	f.Size, f.Modified = info.Size(), &modified
}

// reason returns the cause of an error about a file, without its path.
func reason(err error) string {
	if pathErr, ok := errors.AsType[*os.PathError](err); ok {
		err = pathErr.Err
	}
	return err.Error()
}

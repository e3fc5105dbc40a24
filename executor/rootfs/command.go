package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var reference = lazyregexp.New(`\$\$|\$\([A-Za-z_][A-Za-z0-9_.-]*\)`)

// Expand replaces $(NAME) in arguments by the value of a variable, and $$ by $, as Kubernetes does. A reference to
// an unknown variable stays as it is.
func Expand(args, env []string) []string {
	values := map[string]string{}
	for _, v := range env {
		name, value, _ := strings.Cut(v, "=")
		values[name] = value
	}
	args = spliceLists(args, values)
	out := make([]string, len(args))
	for i, a := range args {
		out[i] = reference().ReplaceAllStringFunc(a, func(match string) string {
			if match == "$$" {
				return "$"
			}
			if value, ok := values[match[2:len(match)-1]]; ok {
				return value
			}
			return match
		})
	}
	return out
}

// LookPath returns the path of a program. Like a shell, it searches PATH, or resolves a name with a slash relative to
// dir. The error continues a sentence that begins with the image or the agent.
func LookPath(name, dir string, env []string) (string, error) {
	if strings.Contains(name, "/") {
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("has no %s", name)
		}
		return name, nil
	}
	paths := ""
	for _, v := range env {
		if value, ok := strings.CutPrefix(v, "PATH="); ok {
			paths = value
		}
	}
	for _, entry := range filepath.SplitList(paths) {
		if !filepath.IsAbs(entry) {
			entry = filepath.Join(dir, entry)
		}
		full := filepath.Join(entry, name)
		if info, err := os.Stat(full); err == nil && !info.IsDir() && info.Mode()&0o111 != 0 {
			return full, nil
		}
	}
	return "", fmt.Errorf("has no program %s in its PATH (%s)", name, paths)
}

package rootfs

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// The files with a container's name, and for name resolution.
const (
	hostsFile    = "/etc/hosts"
	hostnameFile = "/etc/hostname"
	resolverFile = "/etc/resolv.conf"
)

var nameFiles = []string{hostsFile, hostnameFile, resolverFile}

// ReadNameFiles returns the files for name resolution that the containerizer has provided, by path. A missing one is
// empty.
func ReadNameFiles() map[string][]byte {
	files := map[string][]byte{}
	for _, name := range nameFiles {
		files[name] = nil
		if path, err := Resolve(name); err == nil {
			if f, err := process.CurrentUser().Open(path); err == nil {
				files[name], _ = io.ReadAll(f)
				f.Close()
			}
		}
	}
	if name, err := os.Hostname(); err == nil { // Mesos provides the agent's file, which may have another
		files[hostnameFile] = []byte(name + "\n")
	}
	return files
}

// NameFileVersions has the change times of the mounted files for name resolution, by path.
type NameFileVersions map[string]unix.Timespec

// StatNameFiles returns the present versions.
func StatNameFiles() NameFileVersions {
	versions := NameFileVersions{}
	for _, name := range nameFiles {
		var stat unix.Stat_t
		if isMounted, _ := IsMountPoint(name); isMounted && unix.Stat(name, &stat) == nil {
			versions[name] = stat.Ctim
		}
	}
	return versions
}

// CheckUnchanged returns an error if the agent may have replaced a file. The mount would still show the old one.
func (v NameFileVersions) CheckUnchanged() error {
	for name, before := range v {
		var stat unix.Stat_t
		if unix.Stat(name, &stat) != nil || stat.Ctim != before {
			return fmt.Errorf("the agent's %s has changed", name)
		}
	}
	return nil
}

// ApplyNames returns the text of a file with a job's hostname, dns and extra_hosts, if they belong there. address is the
// container's, or "" in the agent's network.
func ApplyNames(path string, text []byte, spec *api.Spec, address string) []byte {
	switch {
	case path == hostnameFile && spec.Hostname != "":
		return []byte(spec.Hostname + "\n")
	case path == resolverFile && spec.DNS != nil:
		text = withDirective(text, "nameserver", "\nnameserver ", spec.DNS.Servers)
		text = withDirective(text, "search", " ", spec.DNS.Search)
		return withDirective(text, "options", " ", spec.DNS.Options)
	case path != hostsFile:
		return text
	}
	if spec.Hostname != "" {
		names := spec.Hostname
		if short, _, ok := strings.Cut(names, "."); ok {
			names += " " + short
		}
		text = WithHosts(text, map[string]string{names: cmp.Or(address, "127.0.0.1")})
	}
	if len(spec.ExtraHosts) > 0 {
		text = WithHosts(text, spec.ExtraHosts)
	}
	return text
}

// withDirective replaces the lines of a resolv.conf that begin with a keyword, if there are values for it.
func withDirective(text []byte, keyword, separator string, values []string) (result []byte) {
	if len(values) == 0 {
		return text
	}
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, keyword) {
			result = fmt.Appendln(result, strings.TrimSuffix(line, "\n"))
		}
	}
	return fmt.Appendln(result, keyword, strings.Join(values, separator))
}

// WithHosts returns the text of a hosts file with these addresses, by name. It removes other addresses of the names,
// which would come first.
func WithHosts(text []byte, hosts map[string]string) (result []byte) {
	names := slices.Sorted(maps.Keys(hosts))
	replaced := strings.Fields(strings.Join(names, " ")) // aliases may follow a name
	isReplaced := func(word string) bool {
		return slices.ContainsFunc(replaced, func(name string) bool { return strings.EqualFold(name, word) })
	}
	for line := range strings.Lines(string(text)) {
		entry, _, _ := strings.Cut(line, "#")
		words := strings.Fields(entry)
		if kept := slices.DeleteFunc(words, isReplaced); len(kept) == len(words) {
			result = fmt.Appendln(result, strings.TrimSuffix(line, "\n"))
		} else if len(kept) > 1 {
			result = fmt.Appendln(result, strings.Join(kept, " "))
		}
	}
	for _, name := range names {
		result = fmt.Appendf(result, "%s\t%s\n", hosts[name], name)
	}
	return result
}

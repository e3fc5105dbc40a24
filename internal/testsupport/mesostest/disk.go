package mesostest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
)

var portRange = regexp.MustCompile(`(\d+)-(\d+)`)

// addMountDisks mounts the disks, and returns all resources in JSON, since the text format cannot describe disks.
func (a *Agent) addMountDisks(resources string, sizes []int) (string, error) {
	var all []string
	for pair := range strings.SplitSeq(resources, ";") {
		name, value, _ := strings.Cut(pair, ":")
		name, role, _ := strings.Cut(strings.TrimSuffix(name, ")"), "(")
		format := `{"name": %q, "role": %q, "type": "SCALAR", "scalar": {"value": %s}}`
		if strings.HasPrefix(value, "[") {
			format = `{"name": %q, "role": %q, "type": "RANGES", "ranges": {"range": %s}}`
			value = portRange.ReplaceAllString(value, `{"begin": $1, "end": $2}`)
		}
		all = append(all, fmt.Sprintf(format, name, cmp.Or(role, "*"), value))
	}
	for i, size := range sizes {
		root := filepath.Join(a.dir, "disks", strconv.Itoa(i+1))
		mount := func() error { return syscall.Mount(root, root, "", syscall.MS_BIND, "") }
		if err := errors.Join(os.MkdirAll(root, 0o755), a.namespace.Run(mount)); err != nil {
			return "", err
		}
		all = append(all, fmt.Sprintf(`{"name": "disk", "type": "SCALAR", "scalar": {"value": %d}, `+
			`"disk": {"source": {"type": "MOUNT", "mount": {"root": %q}}}}`, size, root))
	}
	return "[" + strings.Join(all, ", ") + "]", nil
}

// Wipe kills the agent and all that it has started, and starts it with an empty work directory. Mount disks keep their
// files.
func (a *Agent) Wipe() error {
	if err := errors.Join(a.powerOff(), os.RemoveAll(a.WorkDir())); err != nil {
		return err
	}
	return a.Start()
}

// Package kernel reports the version of Linux, for behavior that cannot be probed.
package kernel

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Version is a release of Linux without its patch level.
type Version struct{ Major, Minor int }

// Running returns the version of the running kernel, or 0.0 if it is unknown.
func Running() (v Version) {
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		_, _ = fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &v.Major, &v.Minor)
	}
	return v
}

// Before reports whether v is older than major.minor.
func (v Version) Before(major, minor int) bool {
	if v.Major != major {
		return v.Major < major
	}
	return v.Minor < minor
}

func (v Version) String() string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }

package main

import (
	"net"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// networkFiles are reported by their meaning, since their comments and white space vary.
var networkFiles = []string{"/etc/hosts", "/etc/hostname", "/etc/resolv.conf"}

// reportNetwork sends nothing to the network.
func reportNetwork() {
	report("hostname", must(os.Hostname()))
	report("hostname in /etc", strings.Fields(read("/etc/hostname")))
	report("first unprivileged port", read("/proc/sys/net/ipv4/ip_unprivileged_port_start"))
	report("groups that may ping", strings.Fields(read("/proc/sys/net/ipv4/ping_group_range")))
	var ownAddress string
	for _, name := range []string{"lo", "eth0"} { // in the agent's network, others come and go
		if device, err := net.InterfaceByName(name); err == nil {
			report("interface "+name, device.Flags&net.FlagUp)
			if name == "eth0" {
				ownAddress, _, _ = strings.Cut(must(device.Addrs())[0].String(), "/")
			}
		}
	}
	facts := map[string][]string{}
	for _, entry := range entries("/etc/hosts") {
		if entry[0] == ownAddress {
			entry[0] = "eth0"
		}
		for _, name := range entry[1:] {
			if !slices.Contains(facts["host "+name], entry[0]) {
				facts["host "+name] = append(facts["host "+name], entry[0])
			}
		}
	}
	for _, entry := range entries("/etc/resolv.conf") {
		facts["resolver "+entry[0]] = append(facts["resolver "+entry[0]], entry[1:]...)
	}
	for name, values := range facts {
		report(name, values)
	}
}

// leaveTimeWait serves one connection on loopback, and closes it first. Unlike package net, it sets no SO_REUSEADDR.
func leaveTimeWait() error {
	address := &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: 8080}
	server := must(unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0))
	defer unix.Close(server)
	if err := unix.Bind(server, address); err != nil {
		return err
	}
	check(unix.Listen(server, 1))
	defer must(net.Dial("tcp", "127.0.0.1:8080")).Close()
	accepted, _, err := unix.Accept(server)
	check(err)
	return unix.Close(accepted)
}

// entries returns the words of each line, without comments.
func entries(path string) (all [][]string) {
	for line := range strings.Lines(read(path)) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 {
			all = append(all, words)
		}
	}
	return all
}

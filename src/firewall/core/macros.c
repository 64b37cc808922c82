#include "firewall/core/macros.h"
#include <glib.h>
#include <stdlib.h>

/* Sorted by name in lower case. */
/* clang-format off */
static const FwMacro macros[] = {
    { "Amanda", "Amanda backups", { { "udp", "10080" }, { "tcp", "10080" } } },
    { "Auth", "Ident lookups", { { "tcp", "113" } } },
    { "BGP", "BGP routing sessions", { { "tcp", "179" } } },
    { "BitTorrent", "BitTorrent, narrow port range",
      { { "tcp", "6881:6889" }, { "udp", "6881" } } },
    { "BitTorrent32", "BitTorrent, wide port range",
      { { "tcp", "6881:6999" }, { "udp", "6881" } } },
    { "Ceph", "Ceph monitors and storage daemons",
      { { "tcp", "6789" }, { "tcp", "3300" }, { "tcp", "6800:7300" } } },
    { "Citrix", "Citrix remote sessions",
      { { "tcp", "1494" }, { "udp", "1604" }, { "tcp", "2598" } } },
    { "CVS", "CVS version control", { { "tcp", "2401" } } },
    { "DAAP", "DAAP music sharing", { { "tcp", "3689" }, { "udp", "3689" } } },
    { "DCC", "DCC spam checksums", { { "tcp", "6277" } } },
    { "DHCPfwd", "DHCP between relay and server", { { "udp", "67:68", "67:68" } } },
    { "DHCPv6", "DHCP for IPv6", { { "udp", "546:547", "546:547", 6 } } },
    { "Distcc", "distcc compile jobs", { { "tcp", "3632" } } },
    { "DNS", "Name lookups", { { "udp", "53" }, { "tcp", "53" } } },
    { "Finger", "Finger user lookups", { { "tcp", "79" } } },
    { "FTP", "FTP control connection", { { "tcp", "21" } } },
    { "Git", "Git's own protocol", { { "tcp", "9418" } } },
    { "GNUnet", "GNUnet peers",
      { { "tcp", "2086" }, { "udp", "2086" }, { "tcp", "1080" }, { "udp", "1080" } } },
    { "GRE", "GRE tunnels", { { "47" } } },
    { "HKP", "OpenPGP key servers", { { "tcp", "11371" } } },
    { "HTTP", "Web, unencrypted", { { "tcp", "80" } } },
    { "HTTPS", "Web over TLS", { { "tcp", "443" } } },
    { "ICPV2", "Queries between web caches", { { "udp", "3130" } } },
    { "ICQ", "ICQ and AIM chat", { { "tcp", "5190" } } },
    { "IMAP", "IMAP mailboxes", { { "tcp", "143" } } },
    { "IMAPS", "IMAP mailboxes over TLS", { { "tcp", "993" } } },
    { "IPIP", "IP-in-IP tunnels (protocol 94)", { { "94" } } },
    { "IPsec", "IKE and ESP", { { "udp", "500", "500" }, { "50" } } },
    { "IPsecah", "IKE and AH", { { "udp", "500", "500" }, { "51" } } },
    { "IPsecnat", "IKE and ESP, also through NAT",
      { { "udp", "500" }, { "udp", "4500" }, { "50" } } },
    { "IRC", "IRC chat", { { "tcp", "6667" } } },
    { "Jetdirect", "Raw printing", { { "tcp", "9100" } } },
    { "L2TP", "L2TP tunnels", { { "udp", "1701" } } },
    { "LDAP", "LDAP directories", { { "tcp", "389" } } },
    { "LDAPS", "LDAP directories over TLS", { { "tcp", "636" } } },
    { "Mail", "Sending mail: SMTP, SMTP over TLS, submission",
      { { "tcp", "25" }, { "tcp", "465" }, { "tcp", "587" } } },
    { "MDNS", "mDNS name lookups on the local link", { { "udp", "5353" } } },
    { "MSNP", "MSN chat", { { "tcp", "1863" } } },
    { "MSSQL", "SQL Server databases", { { "tcp", "1433" } } },
    { "Munin", "Munin monitoring agents", { { "tcp", "4949" } } },
    { "MySQL", "MySQL and MariaDB databases", { { "tcp", "3306" } } },
    { "NeighborDiscovery", "IPv6 neighbour and router discovery",
      { { "icmpv6", "router-solicitation" }, { "icmpv6", "router-advertisement" },
        { "icmpv6", "neighbor-solicitation" }, { "icmpv6", "neighbor-advertisement" } } },
    { "NNTP", "Usenet news", { { "tcp", "119" } } },
    { "NNTPS", "Usenet news over TLS", { { "tcp", "563" } } },
    { "NTP", "Clock synchronisation", { { "udp", "123" } } },
    { "OpenVPN", "OpenVPN tunnels", { { "udp", "1194" } } },
    { "OSPF", "OSPF routing", { { "89" } } },
    { "PCA", "pcAnywhere remote control", { { "udp", "5632" }, { "tcp", "5631" } } },
    { "Ping", "Echo requests", { { "icmp", "echo-request" }, { "icmpv6", "echo-request" } } },
    { "PMG", "Web console on port 8006", { { "tcp", "8006" } } },
    { "POP3", "POP3 mailboxes", { { "tcp", "110" } } },
    { "POP3S", "POP3 mailboxes over TLS", { { "tcp", "995" } } },
    { "PostgreSQL", "PostgreSQL databases", { { "tcp", "5432" } } },
    { "PPtP", "PPTP tunnels", { { "47" }, { "tcp", "1723" } } },
    { "Printer", "LPD printing", { { "tcp", "515" } } },
    { "Razor", "Razor spam lookups", { { "tcp", "2703" } } },
    { "Rdate", "Time of day for rdate", { { "tcp", "37" } } },
    { "RDP", "Windows remote desktop", { { "tcp", "3389" } } },
    { "RIP", "RIP routing", { { "udp", "520" } } },
    { "RNDC", "Control channel of BIND", { { "tcp", "953" } } },
    { "Rsync", "The rsync daemon", { { "tcp", "873" } } },
    { "SANE", "Network scanners", { { "tcp", "6566" } } },
    { "SixXS", "SixXS IPv6 tunnels",
      { { "tcp", "3874" }, { "udp", "3740" }, { "41" }, { "udp", "5072,8374" } } },
    { "SMB", "Windows file sharing and NetBIOS",
      { { "udp", "135,445" }, { "udp", "137:139" },
        { "udp", "1024:65535", "137" }, { "tcp", "135,139,445" } } },
    { "SMBswat", "Samba's web console", { { "tcp", "901" } } },
    { "SMTP", "Mail delivery", { { "tcp", "25" } } },
    { "SMTPS", "Mail delivery over TLS", { { "tcp", "465" } } },
    { "SNMP", "SNMP queries and traps", { { "udp", "161:162" }, { "tcp", "161" } } },
    { "SPAMD", "The SpamAssassin daemon", { { "tcp", "783" } } },
    { "SPICEproxy", "Proxy for SPICE consoles", { { "tcp", "3128" } } },
    { "Squid", "The Squid web proxy", { { "tcp", "3128" } } },
    { "SSH", "SSH logins", { { "tcp", "22" } } },
    { "Submission", "Mail from clients", { { "tcp", "587" } } },
    { "SVN", "Subversion's own protocol", { { "tcp", "3690" } } },
    { "Syslog", "Remote logging", { { "udp", "514" }, { "tcp", "514" } } },
    { "Telnet", "Telnet logins", { { "tcp", "23" } } },
    { "Telnets", "Telnet logins over TLS", { { "tcp", "992" } } },
    { "TFTP", "TFTP requests", { { "udp", "69" } } },
    { "Time", "Time of day (port 37)", { { "tcp", "37" } } },
    { "Trcrt", "traceroute probes",
      { { "udp", "33434:33524" }, { "icmp", "echo-request" }, { "icmpv6", "echo-request" } } },
    { "VNC", "VNC displays 0 to 99", { { "tcp", "5900:5999" } } },
    { "VNCL", "VNC viewers that listen", { { "tcp", "5500" } } },
    { "Web", "Web, with and without TLS", { { "tcp", "80" }, { "tcp", "443" } } },
    { "Webcache", "Web proxies on port 8080", { { "tcp", "8080" } } },
    { "Webmin", "The Webmin console", { { "tcp", "10000" } } },
    { "Whois", "Whois lookups", { { "tcp", "43" } } },
};
/* clang-format on */

static int
compare_name(const void *name, const void *macro)
{
    return g_ascii_strcasecmp(name, ((const FwMacro *)macro)->name);
}

const FwMacro *
fw_macro_find(const char *name)
{
    return bsearch(name, macros, G_N_ELEMENTS(macros), sizeof macros[0], compare_name);
}

const FwMacro *
fw_macro_at(size_t n)
{
    return n < G_N_ELEMENTS(macros) ? &macros[n] : NULL;
}

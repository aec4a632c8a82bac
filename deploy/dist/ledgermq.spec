# package.sh defines tree, package_version and debian. The scriptlets are those of the Debian package.

# The tree is complete and may be of another architecture, so rpmbuild must not rework it.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
# Every rpm reads gzip, and one in FIPS mode demands SHA-256.
%global _binary_payload w6.gzdio
%global _binary_filedigest_algorithm 8

Name: ledgermq
Version: %{package_version}
Release: 1
Summary: Message broker, nameserver, web console and tools for clients of RocketMQ
License: Apache-2.0
# The bundled libraries must neither be asked of the system nor offered to it.
AutoReqProv: no
Provides: libledgermq.so.0()(64bit), libledgermq.so.0(LEDGERMQ_0)(64bit)
Requires: glibc >= 2.28
Requires(post): systemd >= 239, findutils
Recommends: openssl

%description
Programs written for Apache RocketMQ connect to LedgerMQ unchanged. The bundled
libraries and their licences are in /usr/share/doc/ledgermq/third-party.

%install
mkdir -p %{buildroot}/usr/lib64
cp -a %{tree}/. %{buildroot}
mv %{buildroot}/usr/lib/libledgermq.so* %{buildroot}/usr/lib/pkgconfig %{buildroot}/usr/lib64

%post
systemd-sysusers ledgermq.conf
set -- configure
%include %{debian}/ledgermq.postinst

%preun
[ "$1" = 0 ] || exit 0
set -- remove
%include %{debian}/ledgermq.prerm

%postun
[ "$1" = 0 ] || exit 0
set -- purge
%include %{debian}/ledgermq.postrm

%files
%defattr(-,root,root,-)
%dir /etc/ledgermq
%config(noreplace) /etc/ledgermq/*.conf
/usr/bin/*
/usr/include/ledgermq.h
/usr/lib/ledgermq
/usr/lib/sysctl.d/*
/usr/lib/systemd/system/*
/usr/lib/sysusers.d/*
/usr/lib64/libledgermq.so*
/usr/lib64/pkgconfig/*
/usr/share/bash-completion/completions/*
/usr/share/doc/ledgermq
/usr/share/ledgermq
/usr/share/man/man1/*
/usr/share/zsh/site-functions/*

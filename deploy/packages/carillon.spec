# Used by deploy/packages/build, which stages the files and defines `staged` and `package_version`.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w6.gzdio

Name: carillon
Version: %{package_version}
Release: 1
Summary: Highly available replacement for Prometheus Alertmanager
License: Apache-2.0
Requires: ca-certificates
Requires(pre): /usr/sbin/useradd

%description
Carillon groups, routes and silences alerts and notifies receivers. It uses
Alertmanager's flags, configuration and API.

%install
mkdir -p "%{buildroot}"
cp -a "%{staged}/." "%{buildroot}"

%pre
getent group alertmanager > /dev/null || groupadd --system alertmanager
getent passwd alertmanager > /dev/null ||
    useradd --system --gid alertmanager --home-dir /var/lib/alertmanager --shell /usr/sbin/nologin alertmanager

%post
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload && systemctl try-restart carillon.service || :
fi

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl disable --now carillon.service || :
fi

%postun
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
fi

%files
%dir /etc/alertmanager
%config(noreplace) %attr(640, root, alertmanager) /etc/alertmanager/alertmanager.yml
%config(noreplace) /etc/default/carillon
/usr/bin/*
/usr/lib/systemd/system/*
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*
%doc /usr/share/doc/carillon
%doc /usr/share/man/man1/*

location.pathname.endsWith('/') || location.replace(location.origin + location.pathname + '/' + location.search + location.hash)

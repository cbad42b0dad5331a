<?php
// Loads Debian's Symfony, and the downloaded tests from the working directory.
foreach (['Symfony/Component/Cache', 'Symfony/Component/Lock', 'Symfony/Component/Messenger', 'Predis', 'Cache/IntegrationTests'] as $name) {
    require_once "$name/autoload.php";
}
spl_autoload_register(function ($class) {
    $path = strtr($class, '\\', '/').'.php';
    foreach ([str_replace('Symfony/Component', __DIR__, $path), "/usr/share/php/$path"] as $file) {
        if (is_file($file)) return require_once $file;
    }
});
